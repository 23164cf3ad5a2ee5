/** The generated tables in PostgreSQL 15 and in a LatticeDB of this process, and what a statement costs each of them. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { startSource } from '../../recovery/postgres-source.ts'
import { lattice } from '../differential/databases.ts'
import type { Schema } from './generator.ts'

export interface System {
  /** Throws the statement's error. */
  rows(sql: string): Promise<readonly (string | null)[][]>
  /** The CPU time so far, in milliseconds. */
  cpuMs(): number
}

export interface Pair extends AsyncDisposable {
  readonly ours: System
  readonly theirs: System
  /** Replaces the tables. */
  load(schema: Schema): Promise<void>
}

export async function startPair(): Promise<Pair> {
  const server = await startSource()
  const client = new pg.Client({ connectionString: server.url(), types: { getTypeParser: () => String } })
  await client.connect()
  const directory = mkdtempSync(join(tmpdir(), 'lattice-joins-'))
  const db = await lattice(['set lattice.slow_query_threshold = -1'], directory)
  const { pid } = (await client.query('select pg_backend_pid() as pid')).rows[0]
  const theirs: System = {
    rows: async (text) => [await client.query({ text, rowMode: 'array' })].flat().at(-1)!.rows,
    cpuMs: () => Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6,
  }
  const ours: System = {
    async rows(sql) {
      const { rows, error } = await db.ask(sql)
      if (error !== undefined) throw Object.assign(new Error(error.message), error)
      return rows
    },
    cpuMs() {
      const { user, system } = process.cpuUsage()
      return (user + system) / 1000
    },
  }
  await theirs.rows('set jit = off; set max_parallel_workers_per_gather = 0')
  return {
    ours,
    theirs,
    async load({ statements }) {
      const fresh = [
        'set statement_timeout = 0',
        'drop schema if exists drawn cascade',
        'create schema drawn',
        'set search_path = drawn',
      ]
      for (const sql of [...fresh, ...statements, 'checkpoint']) await Promise.all([ours.rows(sql), theirs.rows(sql)])
    },
    async [Symbol.asyncDispose]() {
      client.on('error', () => {})
      server[Symbol.dispose]()
      await Promise.all([client.end(), db.close()])
      rmSync(directory, { recursive: true })
    },
  }
}

/** The rows that all nodes of a statement's plan return or reject, and their starts. */
export async function rowsHandled(system: System, sql: string): Promise<number> {
  const of = (node: any): number =>
    (1 + node['Actual Rows'] + (node['Rows Removed by Filter'] ?? 0) + (node['Rows Removed by Join Filter'] ?? 0)) *
      node['Actual Loops'] +
    (node.Plans ?? []).reduce((sum: number, input: any) => sum + of(input), 0)
  const [[text]] = await system.rows(`explain (analyze, timing off, format json) ${sql}`)
  return of(JSON.parse(text!)[0].Plan)
}
