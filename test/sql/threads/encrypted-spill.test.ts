/** The worker threads of an encrypted node write encrypted spill files. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { startOurs } from '../../clients/server.ts'
import { until } from '../../wait.ts'
import { connectTo } from './sessions.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-spill-'))
const server = await startOurs(directory, 2, { key: async () => new Uint8Array(32).fill(7) })
after(async () => {
  await server.close()
  rmSync(directory, { recursive: true })
})

test('a worker spills after it has begun to stream', async (t) => {
  const a = await connectTo(t, server.url, server.opened.workers!)
  await a.value("set work_mem = '64kB'")
  await a.onWorkers()
  const numbers = 'from generate_series(1, 3000) n'
  const sorted = `select n, repeat('secret', 50) || n as text ${numbers} order by n desc`
  const rows = await a.rows(`select n, repeat('x', 300) ${numbers} union all (${sorted})`)
  assert.deepEqual(
    rows.slice(3000),
    Array.from({ length: 3000 }, (_, i) => [3000 - i, 'secret'.repeat(50) + (3000 - i)]),
  )
  assert.equal(await a.onWorkers(), 1)

  // A client that does not read keeps the sort open.
  const temporary = join(directory, 'temporary')
  await until('the first sort is closed', 120_000, async () => readdirSync(temporary).length === 0)
  const { stream } = a.client.connection
  stream.pause()
  const result = a.rows(`select repeat(text, 30) from (${sorted} offset 0) s`)
  let stored = ''
  await until('the sort spills', 120_000, async () => {
    try {
      stored = readFileSync(join(temporary, readdirSync(temporary)[0] ?? 'none'), 'latin1')
    } catch (error) {
      assert.equal((error as NodeJS.ErrnoException).code, 'ENOENT')
    }
    return stored.length > 1000
  })
  stream.resume()
  assert.equal((await result).length, 3000)
  assert.equal(await a.onWorkers(), 1)
  assert.ok(stored.startsWith('LATTENC1') && !stored.includes('secret'))
})
