/** Sizes of the package, in a project that has installed it. */
import { lstatSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build } from 'rolldown'

/** The disk space of node_modules, as du counts it. */
export function installedBytes(project: string): number {
  const entries = readdirSync(join(project, 'node_modules'), { recursive: true, withFileTypes: true })
  return entries.reduce((sum, { parentPath, name }) => sum + 512 * lstatSync(join(parentPath, name)).blocks, 0)
}

/** The live client and its hook without React, minified and gzipped. */
export async function browserClientBytes(project: string): Promise<number> {
  const input = createRequire(join(project, 'package.json')).resolve('latticedb/live/react')
  const { output } = await build({ input, external: 'react', output: { minify: true }, write: false })
  return gzipSync(output[0].code).length
}
