/** This node's counters for PostgreSQL's statistics views. They start at zero when the node starts. */
import type { Clock } from '../io/index.ts'

export interface DatabaseUsage {
  commits: number
  rollbacks: number
  deadlocks: number
  sessions: number
  resetMicros: number
}

export class UsageCounters {
  /** By the OID of a table or index. Plans keep their counters, so an entry is zeroed and never replaced. */
  readonly scans = new Map<number, { count: number }>()
  readonly databases = new Map<number, DatabaseUsage>()
  readonly #startedMicros: number

  constructor(clock: Clock) {
    this.#startedMicros = clock.wallMicros()
  }

  scansOf(relation: number): { count: number } {
    let counter = this.scans.get(relation)
    if (counter === undefined) this.scans.set(relation, (counter = { count: 0 }))
    return counter
  }

  of(database: number): DatabaseUsage {
    let usage = this.databases.get(database)
    if (usage === undefined)
      this.databases.set(
        database,
        (usage = { commits: 0, rollbacks: 0, deadlocks: 0, sessions: 0, resetMicros: this.#startedMicros }),
      )
    return usage
  }

  catalogChanged(
    _before: unknown,
    _database: number,
    changes: readonly { kind: string; oid: number; descriptor: unknown }[],
  ): void {
    for (const { kind, oid, descriptor } of changes)
      if (kind === 'relation' && descriptor === undefined) this.scans.delete(oid)
  }
}
