/**
 * Functions that ask the session: who and where, settings, sequences, advisory locks, notifications. They register
 * their code by PostgreSQL's names; the type context of a call is the session's.
 */
import { DbError, version } from '../../../base/index.ts'
import { advisoryExclusive, advisoryShare } from '../../../transaction/index.ts'
import { effectivePath, explicitPath, schemaName } from '../../catalog/names.ts'
import { currentSetting } from '../../commands/set-commands.ts'
import { addToTimestamptz } from '../../functions/datetime/datetime.ts'
import { allowOnWorkers, registerCode } from '../../functions/registry.ts'
import { denied } from '../../plan/query-privileges.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import { crypt } from '../../session/database/passwords.ts'
import { sessionOf } from '../../session/session-lookup.ts'
import { reportHiddenSetting, setParameter } from '../../session/settings/roles.ts'
import { arrayOf } from '../../types/container/array.ts'
import { formatFloat4 } from '../../types/number/floats.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import { registerInputFunctions } from './input-functions.ts'
import { sleep } from './sleep.ts'

type Code = (session: WorkerContext, ...args: any[]) => Value

/** Registers code whose last argument is replaced by the session before the others. */
export function sessionFunction(source: string, code: Code): void {
  registerCode(source, () => (...args: any[]) => {
    const session = sessionOf(args[args.length - 1] as TypeContext)
    if (args.length === 1) return code(session)
    if (args.length === 2) return code(session, args[0])
    return args.length === 3 ? code(session, args[0], args[1]) : code(session, ...args.slice(0, -1))
  })
}

export function registerSessionFunctions(): void {
  identity()
  settings()
  sequences()
  advisory()
  registerInputFunctions()
  allowOnWorkers('current_database', 'current_user', 'session_user', 'current_schema', 'current_schemas', 'nextval_oid')
  allowOnWorkers('pg_backend_pid', 'pgsql_version', 'pg_sleep', 'show_config_by_name', 'show_config_by_name_missing_ok')
}

function identity(): void {
  sessionFunction('current_database', (s) => s.databaseName)
  sessionFunction('current_user', (s) => s.currentUser)
  sessionFunction('session_user', (s) => s.sessionUser)
  sessionFunction('current_schema', (s) => s.currentSchema() ?? null)
  sessionFunction('current_schemas', (s, implicit: boolean) => {
    const names = (implicit ? effectivePath : explicitPath)(s.names).map((oid) => schemaName(s.names, oid))
    return arrayOf(19, names)
  })
  sessionFunction('pg_backend_pid', (s) => s.processId)
  sessionFunction('pgsql_version', () => `PostgreSQL 15.18 (LatticeDB ${version}) on Node.js, 64-bit`)
  sessionFunction('pg_postmaster_start_time', (s) => s.database.startedMicros - 946_684_800_000_000)
  sessionFunction('pg_conf_load_time', (s) => s.database.startedMicros - 946_684_800_000_000)
  sessionFunction('current_query', (s) => s.latestStatement.text)
  sessionFunction('pg_my_temp_schema', (s) => s.temporarySchema)
  registerCode('pg_sleep', () => {
    const site = {}
    return (seconds: number, types: TypeContext) => {
      sleep(sessionOf(types), site, seconds)
      return ''
    }
  })
  const sleeping = (source: string, micros: (value: any, types: TypeContext) => Value): void =>
    registerCode(source, () => {
      const site = {}
      return (value: any, types: TypeContext) => {
        sleep(sessionOf(types), site, (Number(micros(value, types)) - types.clockMicros()) / 1e6)
        return ''
      }
    })
  sleeping('pg_sleep_for(interval)', (span, types) => addToTimestamptz(types.clockMicros(), span, types))
  sleeping('pg_sleep_until(timestamptz)', (until) => until)
  registerCode('pg_crypt', crypt(sessionOf))
  sessionFunction('pg_notify', (s, channel: string | null, payload: string | null) => {
    s.notifications.notify(channel ?? '', payload ?? '')
    return ''
  })
  sessionFunction('pg_listening_channels', (s) => [...s.notifications.channels])
}

function settings(): void {
  sessionFunction('show_config_by_name', (s, name: string) => currentSetting(s, name))
  sessionFunction('show_config_by_name_missing_ok', (s, name: string, missing: boolean) => {
    if (missing && s.settings.find(name) === undefined) return null
    return currentSetting(s, name)
  })
  sessionFunction('set_config_by_name', (s, name: string | null, value: string | null, local: boolean | null) => {
    if (name === null) throw new DbError('null_value_not_allowed', 'SET requires parameter name')
    setParameter(s, name, value ?? undefined, local === true)
    if (!local && (s.procedures.running || !/set_config/i.test(s.latestStatement.text))) reportHiddenSetting(s, name)
    return currentSetting(s, name)
  })
  sessionFunction('set_limit', (s, limit: number) => {
    setParameter(s, 'pg_trgm.similarity_threshold', formatFloat4(limit), false)
    reportHiddenSetting(s, 'pg_trgm.similarity_threshold')
    return limit
  })
}

function sequences(): void {
  const require = (s: WorkerContext, sequence: number, letters: string) => {
    if (s.rights.superuser) return
    const relation = s.catalog.relation(sequence)
    if (relation?.relkind === 'S' && !s.rights.mayWith(relation, letters)) throw denied(relation)
  }
  sessionFunction('nextval_oid', (s, sequence: number) => {
    require(s, sequence, 'Uw')
    return s.sequences.next({ session: s } as never, sequence)
  })
  sessionFunction('currval_oid', (s, sequence: number) => {
    require(s, sequence, 'Ur')
    const value = s.currvals.values.get(sequence)
    if (value === undefined) {
      throw new DbError(
        'object_not_in_prerequisite_state',
        `currval of sequence "${s.catalog.relationOf(sequence).name}" is not yet defined in this session`,
      )
    }
    return value
  })
  sessionFunction('lastval', (s) => {
    if (s.currvals.last === undefined)
      throw new DbError('object_not_in_prerequisite_state', 'lastval is not yet defined in this session')
    require(s, s.currvals.last, 'Ur')
    return s.currvals.values.get(s.currvals.last)!
  })
  const set = (s: WorkerContext, sequence: number, value: number | bigint, called: boolean): Value => {
    require(s, sequence, 'w')
    s.sequences.set({ session: s } as never, sequence, BigInt(value), called)
    s.effects.forgetDraws(sequence)
    if (called) s.currvals.note(sequence, value)
    return value
  }
  sessionFunction('setval_oid', (s, sequence: number, value: number | bigint) => set(s, sequence, value, true))
  sessionFunction('setval3_oid', (s, sequence: number, value: number | bigint, called: boolean) =>
    set(s, sequence, value, called),
  )
}

function advisory(): void {
  const key1 = (k: number | bigint): string => `64:${k}`
  const key2 = (a: number, b: number): string => `32:${a}:${b}`
  for (const [suffix, mode] of [
    ['', advisoryExclusive],
    ['_shared', advisoryShare],
  ] as const) {
    for (const [kind, transaction] of [
      ['', false],
      ['_xact', true],
    ] as const) {
      const lock = `pg_advisory${kind}_lock${suffix}`
      const tryLock = `pg_try_advisory${kind}_lock${suffix}`
      sessionFunction(`${lock}_int8`, (s, k: number) => {
        s.advisory.take(key1(k), mode, true, transaction)
        return ''
      })
      sessionFunction(`${lock}_int4`, (s, a: number, b: number) => {
        s.advisory.take(key2(a, b), mode, true, transaction)
        return ''
      })
      sessionFunction(`${tryLock}_int8`, (s, k: number) => s.advisory.take(key1(k), mode, false, transaction))
      sessionFunction(`${tryLock}_int4`, (s, a: number, b: number) =>
        s.advisory.take(key2(a, b), mode, false, transaction),
      )
    }
    const release = (s: WorkerContext, key: string): boolean => {
      if (s.advisory.release(key, mode)) return true
      const kind = mode === advisoryExclusive ? 'ExclusiveLock' : 'ShareLock'
      s.notice(`you don't own a lock of type ${kind}`, 'WARNING')
      return false
    }
    sessionFunction(`pg_advisory_unlock${suffix}_int8`, (s, k: number) => release(s, key1(k)))
    sessionFunction(`pg_advisory_unlock${suffix}_int4`, (s, a: number, b: number) => release(s, key2(a, b)))
  }
  sessionFunction('pg_advisory_unlock_all', (s) => {
    s.advisory.releaseAll()
    return ''
  })
}
