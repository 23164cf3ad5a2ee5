/**
 * Writes directories.json.br: data directories that release 0.0.1 opened with both `open()` and `EventStore.open()`.
 *
 *   node test/events/released/write-directories.ts CHECKOUT_OF_THE_RELEASE
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { brotliCompressSync } from 'node:zlib'

const { open } = await import(resolve(process.argv[2], 'src/client/index.ts'))
const { EventStore } = await import(resolve(process.argv[2], 'src/client/events/index.ts'))
const { viewFromDefinition } = await import(resolve(process.argv[2], 'src/events/store/views/index.ts'))

const scripts = {
  broken: 'select 1',
  flushed: 'checkpoint',
  skipped: `create table large as select g, repeat('x', 30000) body from generate_series(1, 40) g`,
  sameName: `create table orders (cents int) with (replication = local); insert into orders values (4)`,
}
const directories: Record<string, unknown> = {}
for (const [name, script] of Object.entries(scripts)) {
  const at = mkdtempSync(join(tmpdir(), 'lattice-fixture-'))
  const db = await open(at)
  await db.script('create table account (id int primary key); insert into account values (1), (2)')
  await db.script(script)
  if (name === 'skipped') await db.query('delete from large where g = 1')
  await db.close()
  const orders = await EventStore.open('orders', { at })
  await orders.append([{ cents: 1 }, { cents: 2 }])
  const total = await orders.view(
    viewFromDefinition({ name: 'total', version: 1, aggregates: { cents: { sum: '/cents' } } }),
  )
  await total.get()
  await orders.close()
  if (name === 'skipped') {
    // A small memtable flushes as 32 MiB of events would.
    const io = (await import(resolve(process.argv[2], 'src/io/node/index.ts'))).nodeIo()
    const { openEventDirectory } = await import(resolve(process.argv[2], 'src/events/store/directory.ts'))
    const directory = await openEventDirectory(io, at, { memtableBytes: 1 << 18 })
    const map = await directory.openMap('views/filler')
    for (let i = 0; i < 40; i++) await map.write([{ key: Uint8Array.of(i), value: new Uint8Array(100_000) }])
    await directory.close()
    await io.stop()
  }
  if (name === 'broken' || name === 'sameName') await assert.rejects(open(at), /commits apply in timestamp order/)
  const paths = readdirSync(at, { recursive: true, encoding: 'utf8' }).filter((path) =>
    statSync(join(at, path)).isFile(),
  )
  const files = paths
    .filter((path) => !/ballast/i.test(path))
    .map((path) => {
      const bytes = readFileSync(join(at, path))
      return {
        path,
        size: bytes.length,
        base64: bytes.toString('base64', 0, bytes.findLastIndex((byte) => byte !== 0) + 1),
      }
    })
  directories[name] = { identity: orders.identity, files }
  rmSync(at, { recursive: true })
}
writeFileSync(join(import.meta.dirname, 'directories.json.br'), brotliCompressSync(JSON.stringify(directories)))
