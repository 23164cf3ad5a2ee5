/** Real nodes and file searches for the tests of encryption, tiers and TLS. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after } from 'node:test'
import pg from 'pg'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, startNode } from '../../src/node/index.ts'
import type { LsmEngine } from '../../src/storage/index.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-at-rest-'))
const running = new Set<() => Promise<void>>()
after(async () => {
  await Promise.all([...running].map((stop) => stop()))
  rmSync(root, { recursive: true, force: true })
})

let paths = 0
export const newPath = (name: string): string => join(root, `${name}-${++paths}`)
export const marker = 'MARKER-4711'

export function newKey(path = newPath('key')): string {
  writeFileSync(path, crypto.getRandomValues(new Uint8Array(32)))
  return path
}

/** Every file below the directories, by path. */
export function filesIn(...directories: string[]): Map<string, Buffer> {
  const entries = directories.flatMap((directory) => readdirSync(directory, { recursive: true, withFileTypes: true }))
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name))
  return new Map(files.map((path) => [path, readFileSync(path)]))
}

export const holdingMarker = (...directories: string[]): string[] =>
  [...filesIn(...directories)].filter(([, bytes]) => bytes.includes(marker)).map(([path]) => path)

export async function start(settings: Record<string, unknown>, ssl?: pg.ClientConfig['ssl']) {
  const events: string[] = []
  const note = (event: string, fields?: object) => void events.push(`${event} ${JSON.stringify(fields)}`)
  const log = { debug() {}, info: note, warn: note, error: note, child: () => log }
  const io = nodeIo({ log, workers: 1, exit: () => assert.fail(events.at(-1)) })
  const config = checkConfig({ pg: '127.0.0.1:0', http: '127.0.0.1:0', ...settings }, 'the test')
  const node = await startNode(config, { io }).catch(async (error: unknown) => {
    await io.stop()
    throw error
  })
  const client = new pg.Client({ host: '127.0.0.1', port: node.pgPort, user: 'lattice', database: 'lattice', ssl })
  const stop = async () => {
    running.delete(stop)
    await client.end()
    await node.stop()
    await io.stop()
  }
  running.add(stop)
  await client.connect()
  const sql = (text: string) => client.query(text)
  const value = async (text: string): Promise<unknown> => Object.values((await sql(text)).rows[0])[0]
  const metrics = async () => (await fetch(`http://127.0.0.1:${node.httpPort}/metrics`)).text()
  return { node, engine: node.opened.opened.engine as LsmEngine, events, sql, value, metrics, stop }
}

export type TestNode = Awaited<ReturnType<typeof start>>

/** Stores 3,000 uncompressed rows with the marker in an SSTable, and one more only in the log. */
export async function fill({ sql, engine }: TestNode): Promise<void> {
  // An automatic ANALYZE would fill the block cache, and later reads would not reach the files.
  await sql(`create table t (k text primary key, v text) with (compression = 'none', autovacuum_enabled = false);
    insert into t select '${marker}' || i, repeat('${marker}', 20) || i from generate_series(1, 3000) i`)
  await engine.flush()
  await sql(`insert into t values ('last', '${marker}')`)
}

export const countRows = `select count(*)::int from t where v like '${marker}%'`
