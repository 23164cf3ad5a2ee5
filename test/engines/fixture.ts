/** `node test/engines/fixture.ts NAME` writes a directory of each engine to test/formats/fixtures/NAME. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from '../formats/archive.ts'
import { flushed, undelivered, unflushed } from '../formats/contents.ts'
import { adapters } from './bindings.ts'

const [name] = process.argv.slice(2)
if (name === undefined) throw new Error('usage: node test/engines/fixture.ts NAME')
for (const engine of adapters) {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-fixture-'))
  const db = await open(directory, { engine })
  for (const statement of [...flushed, 'checkpoint', ...unflushed, ...undelivered]) await db.query(statement)
  await db.close()
  // RocksDB's diagnostic log describes the machine that wrote it.
  const files = Object.entries(readDirectory(directory)).filter(([path]) => !/^store\/LOG|lock/i.test(path))
  saveFixture(name, engine, Object.fromEntries(files))
  rmSync(directory, { recursive: true })
}
