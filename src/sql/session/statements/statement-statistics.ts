/**
 * What pg_stat_statements shows: how often statements have run on this node, for how long, and with how many rows.
 *
 * There are as many as `max` says; when more come, those that are used least go, as in PostgreSQL.
 * Not here: what is one statement (statement-text.ts), measuring (counted-portal.ts).
 */
import type { StatementText } from './statement-text.ts'

export interface StatementCounts extends StatementText {
  readonly user: number
  readonly database: number
  calls: number
  rows: number
  /** Milliseconds. */
  total: number
  least: number
  most: number
  mean: number
  /** Sum of squared distances from the mean. */
  squares: number
  usage: number
  /** Set once the entry has been removed. Holders of a reference look it up again. */
  evicted: boolean
  /** The next execution counts the rows of each operator. */
  analyzeNext: boolean
}

/** How much less an entry's use counts with every clearing, and the share that goes then. */
const decay = 0.99
const clearedShare = 0.05

export function countCall(c: StatementCounts, millis: number, rows: number): void {
  const before = c.mean
  c.calls++
  c.usage++
  c.rows += rows
  c.total += millis
  c.least = Math.min(c.least, millis)
  c.most = Math.max(c.most, millis)
  c.mean += (millis - before) / c.calls
  c.squares += (millis - before) * (millis - c.mean)
}

export class StatementStatistics {
  readonly #counts = new Map<string, StatementCounts>()
  /** How often entries had to go. */
  clearings = 0
  /** Wall clock, microseconds since 1970. */
  resetMicros: number

  constructor(now: number) {
    this.resetMicros = now
  }

  count(user: number, database: number, statement: StatementText, millis: number, rows: number, max: number): void {
    countCall(this.entry(user, database, statement, max), millis, rows)
  }

  /** Returns the statement's entry, which is new if it has no calls. */
  entry(user: number, database: number, { id, text }: StatementText, max: number): StatementCounts {
    const key = `${user} ${database} ${id}`
    let c = this.#counts.get(key)
    if (c === undefined) {
      if (this.#counts.size >= max) this.#clear()
      const none = { calls: 0, rows: 0, total: 0, least: Infinity, most: 0, mean: 0, squares: 0, usage: 0 }
      c = { id, text, user, database, ...none, evicted: false, analyzeNext: false }
      this.#counts.set(key, c)
    }
    return c
  }

  /** Returns the calls since the last `take`, and forgets them. */
  take(): StatementCounts[] {
    const taken: StatementCounts[] = []
    for (const c of this.#counts.values()) {
      if (c.calls === 0) continue
      taken.push({ ...c })
      c.calls = c.rows = c.total = c.most = c.mean = c.squares = 0
      c.least = Infinity
    }
    return taken
  }

  /** Adds what another thread has taken. The variance is combined as by Chan, Golub and LeVeque (1979). */
  add(taken: readonly StatementCounts[], max: number): void {
    for (const more of taken) {
      const c = this.entry(more.user, more.database, more, max)
      const calls = c.calls + more.calls
      c.squares += more.squares + ((more.mean - c.mean) ** 2 * c.calls * more.calls) / calls
      c.calls = calls
      c.usage += more.calls
      c.rows += more.rows
      c.total += more.total
      c.mean = c.total / calls
      c.least = Math.min(c.least, more.least)
      c.most = Math.max(c.most, more.most)
    }
  }

  #clear(): void {
    this.clearings++
    const byUse = [...this.#counts].sort(([, a], [, b]) => a.usage - b.usage)
    for (const [, c] of byUse) c.usage *= decay
    for (const [key, c] of byUse.slice(0, Math.max(10, byUse.length * clearedShare))) {
      c.evicted = true
      this.#counts.delete(key)
    }
  }

  /** Forgets what is of the user, the database and the statement; 0 stands for all. */
  reset(user: number, database: number, id: number | bigint, now: number): void {
    for (const [key, c] of this.#counts)
      if ((user === 0 || c.user === user) && (database === 0 || c.database === database) && (id === 0 || c.id === id))
        this.#counts.delete(key)
    if (user !== 0 || database !== 0 || id !== 0) return
    this.clearings = 0
    this.resetMicros = now
  }

  [Symbol.iterator](): Iterator<StatementCounts> {
    return this.#counts.values()
  }
}
