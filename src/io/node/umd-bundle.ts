/** Loads a UMD bundle that ships inside an ES module package, where `require` would make it define a global. */
import { readFileSync } from 'node:fs'

export function loadUmdBundle(filename: string): unknown {
  const exports = {}
  // Unlike node:vm, this compiles in the caller's realm, so the bundle's `instanceof Array` holds under Jest.
  new Function('exports', 'module', readFileSync(filename, 'utf8'))(exports, { exports })
  return exports
}
