/** The long work that runs beside an application's requests. */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type pg from 'pg'
import { psql } from '../systems.ts'

/** The switches that exist for isolation. `--without NAME` measures one. */
export const isolationSwitches = ['anticipation', 'movedQueries', 'sharedPlans']

export interface Neighbour {
  readonly connections?: number
  /** Runs before the measurement. */
  readonly prepare?: string
  /** Is repeated until the measurement ends. */
  run(client: pg.Client, url: string, repetition: number): Promise<unknown>
}

const rows = 200_000
const columns = '(id int primary key, owner int, note text)'
const fill = (table: string, count: number): string =>
  `insert into ${table} select n, n::int8 * 7919 % 10007, md5(n::text) from generate_series(0, ${count - 1}) n`

export function neighbours(report: string, scratch: string): Record<string, Neighbour> {
  const file = join(scratch, 'rows.tsv')
  writeFileSync(
    file,
    Array.from({ length: rows }, (_, i) => `${i}\t${(i * 7919) % 10_007}\ta note about row ${i}\n`).join(''),
  )
  return {
    'a report': { run: (client) => client.query(report) },
    'eight reports': { connections: 8, run: (client) => client.query(report) },
    'an index build': {
      prepare: `drop table if exists indexed; create table indexed ${columns}; ${fill('indexed', rows)}`,
      run: (client) => client.query('create index on indexed (note, owner)'),
    },
    'a COPY': {
      prepare: `create table if not exists loaded ${columns}`,
      run: (_, url) => psql(url, ['truncate loaded', `\\copy loaded from ${file}`]),
    },
    'a large DELETE': {
      prepare: `drop table if exists purged; create table purged ${columns}; ${fill('purged', 6 * rows)}; create index on purged (owner)`,
      async run(client, _, repetition): Promise<void> {
        const { rowCount } = await client.query('delete from purged where id < $1', [((repetition + 1) * rows) / 2])
        if (rowCount === 0) throw new Error('no rows are left to delete: use fewer --seconds')
      },
    },
    'a backup': { run: (client) => client.query('select lattice_backup($1)', [mkdtempSync(join(scratch, 'backup-'))]) },
    'a PL/pgSQL loop': {
      run: (client) =>
        client.query(
          `do $$ declare s text := ''; begin for i in 1..200000 loop s := md5(s); if i % 10 = 0 then perform count(*) from generate_series(1, 5); end if; end loop; end $$`,
        ),
    },
  }
}
