/** Loads the native bindings that are optional peer dependencies. */
import { createRequire } from 'node:module'
import { DbError } from '../../../base/index.ts'

/** Throws undefined_file with the install command if the package is absent or does not load. */
export function loadBinding<T>(engine: string, name: string, range: string): T {
  try {
    return createRequire(import.meta.url)(name)
  } catch (cause) {
    const message = `the ${engine} storage engine needs the package ${name}: run npm install ${name}@${range}`
    throw new DbError('undefined_file', message, { cause, detail: String(cause).split('\n')[0] })
  }
}
