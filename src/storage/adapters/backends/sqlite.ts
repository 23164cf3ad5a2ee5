/** The SQLite backend: one WITHOUT ROWID table in WAL mode. The event loop reads; worker threads write and sync. */
import { createRequire } from 'node:module'
import type * as Sqlite from 'node:sqlite'
import type { CpuJob } from '../../../io/index.ts'
import { backendError, type KeyValueStore, type Mutation, type OpenBackend } from '../key-value-store.ts'

/** Free pages that one transaction returns to the file system. */
const vacuumPages = 1024

function connect(directory: string, readOnly: boolean): Sqlite.DatabaseSync {
  const { DatabaseSync }: typeof Sqlite = createRequire(import.meta.url)('node:sqlite')
  const db = new DatabaseSync(`${directory}/data.sqlite`, { readOnly })
  db.exec('pragma busy_timeout = 10000')
  return db
}

export const openSqlite: OpenBackend = ({ io, directory, cacheBytes, readOnly }): KeyValueStore => {
  const db = connect(directory, readOnly)
  try {
    db.exec(`pragma cache_size = -${Math.ceil(cacheBytes / 1024)}`)
    if (db.prepare("select 1 from sqlite_schema where name = 'entries'").get() === undefined)
      db.exec(`pragma page_size = 8192; pragma auto_vacuum = incremental; pragma journal_mode = wal;
        create table entries (key blob primary key, value blob not null) without rowid`)
  } catch (error) {
    db.close()
    throw error
  }
  /** Idle statements, forward and reverse. Nested scans need one each. */
  const idle: Sqlite.StatementSync[][] = [[], []]
  const size = db.prepare('select page_count * page_size as bytes from pragma_page_count, pragma_page_size')
  return {
    scan(start, end, reverse, visit) {
      const pool = idle[Number(reverse)]
      const statement =
        pool.pop() ??
        db.prepare(`select key, value from entries where key >= ? and key < ? order by key ${reverse ? 'desc' : ''}`)
      try {
        for (const row of statement.iterate(start, end))
          if (!visit(row.key as Uint8Array, row.value as Uint8Array)) return false
        return true
      } finally {
        pool.push(statement)
      }
    },
    async write(mutations) {
      await io.tasks.cpu(writeJob, { directory, ...pack(mutations), vacuum: false })
    },
    async shrink() {
      while (await io.tasks.cpu(writeJob, { directory, ...pack([]), vacuum: true }));
    },
    diskBytes: () => Number(size.get()?.bytes),
    close: async () => db.close(),
  }
}

interface WriteInput {
  readonly directory: string
  /** Keys and values, alternating. A value of length 0 is a deletion. */
  readonly bytes: Uint8Array
  readonly lengths: Uint32Array
  readonly vacuum: boolean
}

/** Two arrays cross to a worker much faster than thousands. */
function pack(mutations: readonly Mutation[]): Pick<WriteInput, 'bytes' | 'lengths'> {
  const parts: Uint8Array[] = []
  const none = new Uint8Array()
  for (const [key, value] of mutations) parts.push(key, value ?? none)
  return { bytes: Buffer.concat(parts), lengths: Uint32Array.from(parts, (part) => part.length) }
}

const writeJob: CpuJob<WriteInput, boolean> = { module: import.meta.url, name: 'writeSqlite', run: writeSqlite }

/** Commits one transaction. Returns true if a vacuum left free pages. */
export function writeSqlite({ directory, bytes, lengths, vacuum }: WriteInput): boolean {
  let db: Sqlite.DatabaseSync | undefined
  try {
    db = connect(directory, false)
    db.exec('pragma synchronous = full; pragma fullfsync = on; pragma journal_size_limit = 16777216; begin immediate')
    const put = db.prepare('insert or replace into entries values (?, ?)')
    const remove = db.prepare('delete from entries where key = ?')
    for (let i = 0, at = 0; i < lengths.length; i += 2) {
      const valueStart = at + lengths[i]
      const key = bytes.subarray(at, valueStart)
      at = valueStart + lengths[i + 1]
      if (at === valueStart) remove.run(key)
      else put.run(key, bytes.subarray(valueStart, at))
    }
    if (vacuum) db.exec(`pragma incremental_vacuum(${vacuumPages})`)
    db.exec('commit')
    if (!vacuum) return false
    db.exec('pragma wal_checkpoint(passive)')
    return db.prepare('pragma freelist_count').get()?.freelist_count !== 0
  } catch (error) {
    throw backendError(directory, error)
  } finally {
    db?.close()
  }
}
