/** Installs the optional bindings beside this file and lets this process and its children find them. */
import Module from 'node:module'
import { join } from 'node:path'
import { dependenciesOf, ensureInstalled } from '../../tools/side-packages.ts'

ensureInstalled(import.meta.dirname, dependenciesOf(import.meta.dirname), ['--ignore-scripts'])
process.env.NODE_PATH = join(import.meta.dirname, 'node_modules')
// Node reads NODE_PATH only at startup.
;(Module as unknown as { _initPaths(): void })._initPaths()

export const adapters = ['sqlite', 'rocksdb', 'lmdb'] as const

/** ENGINES=sqlite,lmdb chooses some of the backends. */
export const chosenAdapters = adapters.filter((name) => {
  const { ENGINES = 'all' } = process.env
  return ENGINES === 'all' || ENGINES.split(',').includes(name)
})
if (chosenAdapters.length === 0) throw new Error(`ENGINES must be all, or some of ${adapters}`)
