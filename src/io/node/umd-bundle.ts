/** Loads a UMD bundle that ships inside an ES module package, where `require` would make it define a global. */
import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'

export function loadUmdBundle(filename: string): unknown {
  const exports = {}
  compileFunction(readFileSync(filename, 'utf8'), ['exports', 'module'], { filename })(exports, { exports })
  return exports
}
