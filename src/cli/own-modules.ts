/**
 * Resolves a checkout's own imports without the file system. The bundled package leaves this module out.
 *
 * Node looks each of six hundred imports up on disk: symbolic links, the package it belongs to, its kind. Relative names
 * within this package have one meaning, so that they need none of it; that is a fifth of a node's start.
 *
 * Not here: packages, which Node finds.
 */
import modules from 'node:module'

const root = new URL('..', import.meta.url).href

modules.registerHooks?.({
  resolve(specifier, context, next) {
    const own = specifier.startsWith('.') && specifier.endsWith('.ts') && context.parentURL?.startsWith(root)
    if (!own) return next(specifier, context)
    return { url: new URL(specifier, context.parentURL).href, format: 'module-typescript', shortCircuit: true }
  },
})
