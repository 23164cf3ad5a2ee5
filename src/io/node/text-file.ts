/** A durable map of texts in a SQLite file, which it locks while it is open. Deleted texts are overwritten. */
import { mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'

/** Format: SQLite's default. */
const pageBytes = 4096
const sqliteFull = 13

export class TextFile {
  readonly #database: DatabaseSync

  /** Throws if another connection has the file open. */
  constructor(path: string, maxBytes?: number) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    this.#database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(path)
    try {
      this.#database.exec(`pragma locking_mode = exclusive; pragma journal_mode = truncate; pragma secure_delete = on;
        pragma synchronous = full;
        begin exclusive; create table if not exists texts (key text primary key, value text not null); commit`)
      if (maxBytes !== undefined) this.#database.exec(`pragma max_page_count = ${Math.ceil(maxBytes / pageBytes)}`)
    } catch (error) {
      this.close()
      throw error
    }
  }

  get(key: string): string | undefined {
    return this.#database.prepare('select value from texts where key = ?').get(key)?.value as string | undefined
  }

  /** Writes all entries or none. Undefined deletes. A full file or disk throws QuotaExceededError, as in a browser. */
  write(entries: readonly (readonly [key: string, value: string | undefined])[]): void {
    const database = this.#database
    try {
      database.exec('begin')
      for (const [key, value] of entries)
        if (value === undefined) database.prepare('delete from texts where key = ?').run(key)
        else database.prepare('replace into texts values (?, ?)').run(key, value)
      database.exec('commit')
    } catch (error) {
      try {
        database.exec('rollback')
      } catch {
        // SQLite has rolled back by itself.
      }
      const { errcode, message } = error as Error & { errcode?: number }
      throw errcode === sqliteFull ? new DOMException(message, 'QuotaExceededError') : error
    }
  }

  close(): void {
    this.#database.close()
  }
}
