/** The cost of live queries by statement and role, for `lattice_live_queries`, the statement statistics and the index advisor. */
import type { Plan } from '../../sql/plan/plan.ts'
import type { CommandContext } from '../../sql/session/contexts.ts'
import { maxFingerprints } from '../../sql/session/statements/statement-monitor.ts'
import { countCall } from '../../sql/session/statements/statement-statistics.ts'
import type { StatementText } from '../../sql/session/statements/statement-text.ts'
import type { Value } from '../../sql/types/type.ts'
import { Diagnostics } from '../diagnostics/diagnostics.ts'

export interface LiveCounts extends StatementText {
  readonly role: number
  readonly database: number
  subscribers: number
  /** The subscribers that have been told that their result is late. */
  delayed: number
  runs: number
  incrementalRuns: number
  unchangedRuns: number
  cpuMicros: number
  bytes: number
  /** The time of whole runs since the index advisor last saw one. */
  unadvisedMicros: number
}

/** A run that computed the whole result. */
export interface Load {
  readonly plan: Plan
  readonly values: readonly Value[]
  readonly rows: number
}

const keyOf = (role: number, database: number, id: StatementText['id']): string => `${role} ${database} ${id}`

export class LiveStatistics {
  /** Only statements that have subscribers. */
  readonly statements = new Map<string, LiveCounts>()
  /** The node's runs so far that computed a whole result. */
  loads = 0

  /** The session must have the query's identity. */
  subscribe(session: CommandContext, statement: string): LiveCounts {
    const { id, text, user: role, database } = session.database.monitor.countsOf(session, statement)
    const zeros = { subscribers: 0, delayed: 0, runs: 0, incrementalRuns: 0, unchangedRuns: 0, cpuMicros: 0, bytes: 0 }
    const counts = this.statements.get(keyOf(role, database, id)) ?? {
      id,
      text,
      role,
      database,
      ...zeros,
      unadvisedMicros: 0,
    }
    this.statements.set(keyOf(role, database, id), counts)
    counts.subscribers++
    return counts
  }

  unsubscribe(counts: LiveCounts): void {
    if (--counts.subscribers === 0) this.statements.delete(keyOf(counts.role, counts.database, counts.id))
  }

  countLoad(session: CommandContext, live: LiveCounts, load: Load, micros: number): void {
    const { database, catalog, settings, cachedSettings } = session
    this.loads++
    if (
      catalog.extensionNamed('pg_stat_statements') !== undefined &&
      settings.get('pg_stat_statements.track') !== 'none'
    )
      database.statistics.count(
        live.role,
        live.database,
        live,
        micros / 1000,
        load.rows,
        settings.number('pg_stat_statements.max'),
      )
    if (!cachedSettings.monitored) return
    const counts = database.monitor.statistics.entry(live.role, live.database, live, maxFingerprints)
    countCall(counts, micros / 1000, load.rows)
    // Many runs of a fast query cost as much as one slow statement.
    if ((live.unadvisedMicros += micros) < cachedSettings.slowMicros) return
    database
      .service(Diagnostics)
      .slowQueries.advisor.observe({ ...load, counts, text: live.text, micros: live.unadvisedMicros })
    live.unadvisedMicros = 0
  }
}
