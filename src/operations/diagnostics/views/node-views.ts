/** The log lines and SSTables of all nodes, and `lattice_cpu_profile()`. */

import { DbError } from '../../../base/index.ts'
import { redactCredentials, sleep } from '../../../io/index.ts'
import { redactUrls } from '../../../monitoring/statement-masking.ts'
import { readServerFiles } from '../../../sql/catalog/privileges.ts'
import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import { suspendFor } from '../../../sql/execute/awaited.ts'
import type { CallContext, Waiting } from '../../../sql/session/contexts.ts'
import { sessionFunction } from '../../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../../sql/system/views/relation.ts'
import { askNode, probe, probeTimeoutMs } from '../probe.ts'
import { collect, earliestMicros, requireStats, timestampOf } from './cluster-view.ts'
import { memoryRows } from './memory-view.ts'
import { roleUsageRows, stallRows } from './scheduler-views.ts'
import { relationsByStorage } from './stored-relations.ts'

const maxProfileSeconds = 60
const shownKeyBytes = 32

const logLines = probe(
  'log',
  ({ io }, fromMicros: number) => io.machine?.recentLog(fromMicros, () => io.scheduler.pace('reading the log')) ?? [],
)

const sstables = probe('sstables', (database) => {
  const relations = relationsByStorage(database)
  const hex = (key: Uint8Array): string => Buffer.from(key.subarray(0, shownKeyBytes)).toString('hex')
  return (database.store.engine.sstables?.() ?? []).map(({ level, number, bytes, entries, deletions, start, end }) => ({
    level,
    file: number,
    bytes,
    entries,
    deletions,
    start_key: hex(start),
    end_key: hex(end),
    start_relation: relations.ofKey(start) ?? null,
    end_relation: relations.ofKey(end) ?? null,
  }))
})

const cpuProfile = probe('cpu-profile', ({ io }, seconds: number) => {
  if (io.machine === undefined) throw new DbError('feature_not_supported', 'a simulated node has no CPU profile')
  return io.machine.profileCpu(() => sleep(io.tasks, seconds * 1000))
})

function* logRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  if (!session.rights.owns(readServerFiles))
    throw new DbError('insufficient_privilege', 'permission denied for view lattice_logs', {
      hint: 'Use a superuser or a member of pg_read_server_files.',
    })
  for (const [node_id, lines] of collect(session, logLines, earliestMicros(bounds), bounds))
    for (const { wallMicros, level, event, fields } of lines) {
      const pairs = Object.entries(fields).map(([name, value]) => [
        name,
        typeof value === 'string' ? redactCredentials(redactUrls(value)).replaceAll('\0', '') : value,
      ])
      const message = [event, ...pairs.map(([name, value]) => `${name}=${value}`)].join(' ')
      const json = JSON.stringify(Object.fromEntries(pairs))
      yield { node_id, at: timestampOf(wallMicros), level, event, fields: json, message }
    }
}

function* sstableRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  requireStats(session, 'lattice_sstables')
  // Keys hold the values of indexed columns.
  const keys = session.rights.superuser ? undefined : { start_key: null, end_key: null }
  for (const [node_id, tables] of collect(session, sstables, null, bounds))
    for (const table of tables) yield { node_id, ...table, ...keys }
}

function profile(session: CallContext, node: number, seconds: number): string {
  if (!session.rights.superuser) throw new DbError('insufficient_privilege', 'must be superuser to profile a node')
  if (!(seconds > 0 && seconds <= maxProfileSeconds))
    throw new DbError('invalid_parameter_value', `a CPU profile cannot last ${seconds} seconds`, {
      hint: `Use more than 0 and at most ${maxProfileSeconds} seconds.`,
    })
  const timeoutMs = seconds * 1000 + 5 * probeTimeoutMs
  return suspendFor(session.running!, profile, () =>
    cancellable(session, askNode(session.database, node, cpuProfile, seconds, timeoutMs)),
  )
}

/** Lets a cancel request or a statement timeout end the wait. The profile itself runs to its end. */
function cancellable<T>({ owner }: Waiting, work: Promise<T>): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    owner.remote = { forLock: false, abort: reject }
    work.then(resolve, reject)
  }).finally(() => (owner.remote = undefined))
}

export function defineNodeViews(): void {
  define('lattice_logs', logRows, 'live', ['node_id', 'at'])
  define('lattice_sstables', sstableRows, 'live', ['node_id'])
  define('lattice_stalls', stallRows, 'live', ['node_id'])
  define('lattice_role_usage', roleUsageRows, 'live', ['node_id'])
  define('lattice_memory', memoryRows, 'live', ['node_id'])
  sessionFunction('lattice_cpu_profile', profile)
}
