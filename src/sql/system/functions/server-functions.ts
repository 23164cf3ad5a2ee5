/** Functions that monitors and migration tools call: log positions and the control file. */
import { hash } from 'node:crypto'
import { DbError } from '../../../base/index.ts'
import { factsOf } from '../../catalog/facts.ts'
import { systemRelation, systemRelationNamed } from '../../catalog/system-schema.ts'
import { registerCode, registerSetCode } from '../../functions/registry.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import { sessionOf } from '../../session/session-lookup.ts'
import { canonical } from '../../types/base-type.ts'
import type { SqlArray } from '../../types/container/array.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { add, subtract } from '../../types/number/numeric.ts'
import { builtinType } from '../../types/registry.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import { sessionFunction } from './session-functions.ts'
import { pageBytes } from './size-functions.ts'

type Lsn = number | bigint
const numericOid = 1700

/** Set-returning functions that PostgreSQL's views are built on. Here they read the view's columns of the same names. */
const viewsByFunction: Readonly<Record<string, string>> = {
  show_all_settings: 'pg_settings',
  pg_lock_status: 'pg_locks',
  pg_prepared_xact: 'pg_prepared_xacts',
  pg_prepared_statement: 'pg_prepared_statements',
  pg_cursor: 'pg_cursors',
  pg_timezone_names: 'pg_timezone_names',
  pg_timezone_abbrevs: 'pg_timezone_abbrevs',
  pg_available_extensions: 'pg_available_extensions',
  pg_available_extension_versions: 'pg_available_extension_versions',
  pg_get_replication_slots: 'pg_replication_slots',
}

/** Returns a maker of the function's result row, in which absent columns are NULL. */
function recordOf(source: string): (cell: (name: string) => Value) => SqlRecord {
  const fact = factsOf('pg_proc').find(({ prosrc }) => prosrc === source)!
  const names = fact.proargnames!.split(' ')
  const types = fact.proallargtypes!.split(' ').map((oid) => builtinType(Number(oid)))
  return (cell) =>
    new SqlRecord(
      types,
      names.map((name) => cell(name) ?? null),
      names,
    )
}

function viewFunctions(): void {
  for (const [source, view] of Object.entries(viewsByFunction))
    registerSetCode(source, (_site, context) => {
      const record = recordOf(source)
      const { descriptor, rows } = systemRelation(systemRelationNamed(11, view)!.oid)!
      const names = descriptor.columns.map(({ name }) => name)
      return () => rows!(sessionOf(context)).map((row) => record((name) => row[names.indexOf(name)]))
    })
}

function logPositions(): void {
  const numeric = (value: bigint, context: TypeContext): Value =>
    builtinType(numericOid).parse(String(value), -1, context)
  const lsnOf = (start: Lsn, offset: Value, sign: bigint, context: TypeContext): Lsn => {
    const type = builtinType(numericOid)
    // The sum is rounded, not the offset.
    const sum = (sign > 0n ? add : subtract)(numeric(BigInt(start), context), offset)
    const text = type.format(type.coerce(sum, (1000 << 16) + 4, true), context)
    const lsn = /^-?\d+$/.test(text) ? BigInt(text) : -1n
    if (BigInt.asUintN(64, lsn) !== lsn) throw new DbError('invalid_parameter_value', 'pg_lsn out of range')
    return canonical(lsn)
  }
  for (const source of ['pg_wal_lsn_diff', 'pg_lsn_mi'])
    registerCode(source, () => (a: Lsn, b: Lsn, context: TypeContext) => numeric(BigInt(a) - BigInt(b), context))
  registerCode('pg_lsn_pli', () => (lsn: Lsn, offset: Value, context: TypeContext) => lsnOf(lsn, offset, 1n, context))
  registerCode('pg_lsn_mii', () => (lsn: Lsn, offset: Value, context: TypeContext) => lsnOf(lsn, offset, -1n, context))
  // There are no WAL files.
  for (const source of ['pg_ls_waldir', 'pg_ls_archive_statusdir']) registerSetCode(source, () => () => [])
  for (const source of ['pg_current_logfile', 'pg_current_logfile_1arg']) registerCode(source, () => () => null)
  sessionFunction('pg_is_wal_replay_paused', ({ database }) => {
    if (database.inRecovery) return false
    throw new DbError('object_not_in_prerequisite_state', 'recovery is not in progress')
  })
}

/** The columns of the pg_control functions that have a value here. There is no control file, and only one timeline. */
function controlValues({ database }: WorkerContext): Readonly<Record<string, Value>> {
  const cluster = database.cluster?.store.clusterId
  return {
    system_identifier: cluster && canonical(hash('sha1', cluster, 'buffer').readBigUInt64BE() >> 1n),
    // PostgreSQL 15's, like the catalogs.
    catalog_version_no: 202_209_061,
    timeline_id: 1,
    prev_timeline_id: 1,
    database_block_size: pageBytes,
    max_identifier_length: 64,
    max_index_columns: 32,
    backup_start_lsn: 0,
    backup_end_lsn: 0,
    end_of_backup_record_required: false,
    ...(database.inRecovery ? {} : { min_recovery_end_lsn: 0, min_recovery_end_timeline: 0 }),
  }
}

/** The other columns are NULL, as the releases documented. Tools select single columns, so only reading such a one warns. */
function controlFunctions(): void {
  for (const source of ['pg_control_system', 'pg_control_checkpoint', 'pg_control_recovery', 'pg_control_init']) {
    let make: ReturnType<typeof recordOf> | undefined
    sessionFunction(source, (session) => {
      const known = controlValues(session)
      const { types, values, names } = (make ??= recordOf(source))((name) => known[name])
      let hasWarned = false
      const get = (all: typeof values, key: string | symbol): unknown => {
        const value = Reflect.get(all, key)
        if (value !== null || hasWarned) return value
        session.notice(`there is no control file, so some columns of ${source}() are NULL`, 'WARNING')
        hasWarned = true
        return null
      }
      return new SqlRecord(types, new Proxy(values, { get }), names)
    })
  }
}

/** The splitmix32 sequence, as fractions of 1. */
function seeded(seed: number): () => number {
  let state: number | undefined
  return () => {
    state ??= Number.parseInt(hash('sha1', String(seed)).slice(0, 8), 16) | 0
    state = (state + 0x9e37_79b9) | 0
    const a = Math.imul(state ^ (state >>> 16), 0x21f0_aaad)
    const b = Math.imul(a ^ (a >>> 15), 0x735a_2d97)
    return ((b ^ (b >>> 15)) >>> 0) / 2 ** 32
  }
}

/** RFC 9562, with the fraction of the millisecond in the first 12 free bits. A session's values ascend. */
function uuidv7(session: WorkerContext): Value {
  const now = (BigInt(Math.floor(session.clock.wallMicros())) * 4096n) / 1000n
  const last = lastTicks.get(session) ?? 0n
  const ticks = BigInt(session.generated.keep('uuidv7', () => String(now > last ? now : last + 1n)))
  lastTicks.set(session, ticks)
  const random = Buffer.from(session.types.randomBytes(8))
  random[0] = 0x80 | (random[0] & 0x3f)
  const time = ticks.toString(16).padStart(15, '0')
  return builtinType(2950).parse(`${time.slice(0, 12)}7${time.slice(12)}${random.toString('hex')}`, -1, session.types)
}
const lastTicks = new WeakMap<WorkerContext, bigint>()

export function registerServerFunctions(): void {
  viewFunctions()
  logPositions()
  sessionFunction('uuidv7', uuidv7)
  sessionFunction('setseed', (session, seed: number) => {
    if (!(Math.abs(seed) <= 1))
      throw new DbError('invalid_parameter_value', `setseed parameter ${seed} is out of allowed range [-1,1]`)
    session.types.random = seeded(seed)
    session.isSeeded = true
    return ''
  })
  sessionFunction('oidvectortypes', ({ types }, oids: SqlArray) =>
    oids.items.map((oid) => types.names.display('regtype', oid)).join(', '),
  )
  controlFunctions()
}
