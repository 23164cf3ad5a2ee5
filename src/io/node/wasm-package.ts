/** Loads a wasm-bindgen module synchronously, from a package whose own entry point awaits it. */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

/** @param path of the module within the package, without `.js` */
export function loadWasmPackage(name: string, path: string): unknown {
  const require = createRequire(import.meta.url)
  const base = require.resolve
    .paths(name)
    ?.map((folder) => join(folder, name, path))
    .find((one) => existsSync(`${one}.js`))
  if (base === undefined) throw new Error(`the package ${name} is not installed`)
  const bindings = require(`${base}.js`)
  bindings.initSync({ module: readFileSync(`${base}_bg.wasm`) })
  return bindings
}
