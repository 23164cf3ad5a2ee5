/** The part of the plan cache that a session may use: its key has everything but the catalog that binding and planning read. */
import { knobs, TextCache } from '../../../base/index.ts'
import { planWays } from '../../bind/context.ts'
import type { CommandContext } from '../contexts.ts'

const planSettings = new Set([
  'search_path',
  'TimeZone',
  'DateStyle',
  'IntervalStyle',
  'extra_float_digits',
  'bytea_output',
  'quote_all_identifiers',
  'lattice.plan_cache',
  'lattice.batch_rows',
  'lattice.compile_threshold',
  'lattice.distributed_execution',
  'max_parallel_workers_per_gather',
  'lattice.adaptive_join_rows',
  'work_mem',
  'hash_mem_multiplier',
  'lattice.consistency',
  'default_text_search_config',
  'pg_trgm.similarity_threshold',
  'pg_trgm.word_similarity_threshold',
  'pg_trgm.strict_word_similarity_threshold',
  'row_security',
  'standard_conforming_strings',
  'lc_monetary',
  'plpgsql.variable_conflict',
  'session_replication_role',
  ...planWays.map((way) => `enable_${way}`),
])

/** A scope's key, and its groups in the `PlanStore`. */
export interface CacheScope {
  readonly key: string
  readonly isShared: boolean
  readonly role: number
  readonly settings: number
  /** Simple queries by text, and by text without its literals. */
  readonly simple: string
  readonly normalized: string
  /** By text, and the parameter types that the client gave. */
  readonly prepared: string
  readonly templates: string
  readonly routines: string
}

/** Numbers are never reused, so a forgotten one only costs a planning. */
let lastNumber = 0
let versions: TextCache<number> | undefined

function versionOf(settings: string): number {
  versions ??= new TextCache(knobs.maxSettingsVersions, 200 * knobs.maxSettingsVersions)
  if (versions.use(settings) === undefined) versions.set(settings, ++lastNumber)
  return versions.get(settings)!
}

export class CacheScopes {
  /** Begins the names of the groups that only this session uses. */
  readonly privatePrefix = `${++lastNumber}:`
  readonly #session: CommandContext
  /** 0 after a change. */
  #settings = 0
  /** Not 0 in a transaction that must not use earlier plans. */
  #generation = 0
  #scope: CacheScope | undefined

  constructor(session: CommandContext) {
    this.#session = session
  }

  /** Equal versions mean equal plan settings, in any session of the thread. */
  get settingsVersion(): number {
    if (this.#settings !== 0) return this.#settings
    const values = Array.from(planSettings, (name) => this.#session.settings.find(name))
    if (this.#session.options.recordsReads) values.push('live')
    return (this.#settings = versionOf(`${this.#generation}\0${values.join('\0')}`))
  }

  set settingsVersion(version: number) {
    this.#settings = version
  }

  /** Returns the version of a function's SET clauses over another version. */
  versionWith(version: number, settings: readonly string[]): number {
    return versionOf(`${version}+${settings.join('\0')}`)
  }

  settingChanged(name: string): void {
    if (planSettings.has(name)) this.#settings = 0
  }

  /** Hides all existing plans until `endTransaction`. */
  invalidatePlans(): void {
    this.#generation = ++lastNumber
    this.#settings = 0
  }

  endTransaction(): void {
    if (this.#generation !== 0) this.#generation = this.#settings = 0
  }

  get current(): CacheScope {
    const { role, temporarySchema, seesCommittedCatalog, databaseOid } = this.#session
    const isShared = knobs.sharedPlans && temporarySchema === 0 && seesCommittedCatalog
    const settings = this.settingsVersion
    const known = this.#scope
    if (known?.role === role && known.settings === settings && known.isShared === isShared) return known
    const key = `${isShared ? '' : this.privatePrefix}${databaseOid} ${role} ${settings} `
    // A closure over `key` would make every call allocate.
    const [simple, normalized, prepared, templates, routines] = [`${key}s`, `${key}n`, `${key}p`, `${key}t`, `${key}r`]
    return (this.#scope = { key, isShared, role, settings, simple, normalized, prepared, templates, routines })
  }
}
