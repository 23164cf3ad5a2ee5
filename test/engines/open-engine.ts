/** Opens the MVCC layer on scratch directories, with small memtables. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after } from 'node:test'
import { nodeIo } from '../../src/io/node/index.ts'
import { MvccEngine } from '../../src/storage/adapters/mvcc-engine.ts'
import { type BackendName, openVersionStore } from '../../src/storage/adapters/open-store.ts'

const home = mkdtempSync(join(tmpdir(), 'lattice-engines-'))
export const io = nodeIo({ logLevel: 'error' })
after(async () => {
  await io.stop()
  rmSync(home, { recursive: true })
})

export function newDirectory(): string {
  const directory = mkdtempSync(join(home, 'data'))
  mkdirSync(join(directory, 'store'))
  return directory
}

export async function openAdapter(name: BackendName, directory = newDirectory()): Promise<MvccEngine> {
  return new MvccEngine(name, await openVersionStore(name, { io, directory }), { io, memtableBytes: 1 << 20 })
}
