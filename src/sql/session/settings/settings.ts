/**
 * Run-time settings, PostgreSQL's by name, type and range (their facts are data), and ours under "lattice.".
 *
 * SET is transactional: what a transaction sets is undone with it, SET LOCAL with its end. A setting with a dot in its
 * name is free text, as PostgreSQL's placeholders.
 *
 * Not here: what settings do (session.ts reads them).
 */
import { DbError, knobs } from '../../../base/index.ts'
import { consistencyLevels } from '../../../replication/quorum/consistency.ts'
import { distributionModes, type PlanSettings, planWays, variableConflicts } from '../../bind/context.ts'
import pgSettings from '../../catalog/data/pg_settings.json' with { type: 'json' }
import { configurationNames } from '../../text-search/dictionaries.ts'
import { catalogCells, columnPositions } from '../../types/catalog-table.ts'
import { unixEpochSeconds } from '../../types/datetime/calendar.ts'
import { findZone } from '../../types/datetime/time-zone.ts'

export interface SettingFacts {
  readonly name: string
  readonly unit: string | null
  readonly category: string
  readonly context: string
  readonly type: 'bool' | 'integer' | 'real' | 'string' | 'enum'
  readonly min: string | null
  readonly max: string | null
  readonly values: readonly string[]
  readonly boot: string
  readonly description: string
}

const facts = new Map<string, SettingFacts>()

function load(): void {
  const at = columnPositions(pgSettings, [
    'name',
    'unit',
    'category',
    'context',
    'vartype',
    'min_val',
    'max_val',
    'enumvals',
    'boot_val',
  ])
  for (const line of pgSettings.rows) {
    const c = catalogCells(line)
    const cell = (i: number) => c[at[i]]
    const name = cell(0)!
    facts.set(name.toLowerCase(), {
      name,
      unit: cell(1),
      category: cell(2)!,
      context: cell(3)!,
      type: cell(4) as SettingFacts['type'],
      min: cell(5),
      max: cell(6),
      values: cell(7)?.split(',') ?? [],
      boot: cell(8) ?? '',
      description: '',
    })
  }
  const restrict = (name: string, values: readonly string[]) =>
    facts.set(name, { ...facts.get(name)!, type: 'enum', values })
  const own = (
    name: string,
    type: SettingFacts['type'],
    boot: string,
    description: string,
    min: string | null = null,
    max: string | null = null,
    unit: string | null = null,
  ) =>
    facts.set(name, {
      name,
      unit,
      category: 'LatticeDB',
      context: 'user',
      type,
      min,
      max,
      values: [],
      boot,
      description,
    })
  // Of pg_stat_statements: statements within functions are not counted, nor are plans.
  restrict('pg_stat_statements.track', ['top', 'none'])
  restrict('pg_stat_statements.track_planning', ['off'])
  // Old dumps still set it; only off is possible, as in PostgreSQL since 12.
  facts.set('default_with_oids', {
    name: 'default_with_oids',
    unit: null,
    category: 'Version and Platform Compatibility',
    context: 'user',
    type: 'enum',
    min: null,
    max: null,
    values: ['off', 'false'],
    boot: 'off',
    description: '',
  })
  own(
    'lattice.statement_memory',
    'integer',
    '1048576',
    'Sets the maximum memory of one statement.',
    '1024',
    '2147483647',
    'kB',
  )
  own(
    'lattice.max_staleness',
    'integer',
    '0',
    'Sets the staleness bound for follower reads. 0 makes reads linearizable.',
    '0',
    '30000',
    'ms',
  )
  own(
    'transaction_timeout',
    'integer',
    '0',
    'Ends a session whose transaction lasts longer. 0 turns the limit off.',
    '0',
    '2147483647',
    'ms',
  )
  own('lattice.as_of', 'string', '', 'Sets the past time that transactions read at. Empty reads the present.')
  own(
    'lattice.adaptive_join_rows',
    'integer',
    '-1',
    'Sets the outer rows after which a nested loop switches to a hash join. -1 chooses by cost.',
    '-1',
    '2147483647',
  )
  own(
    'lattice.compile_threshold',
    'integer',
    '500',
    'Sets how often a PL/pgSQL function or loop runs before it is compiled to JavaScript.',
    '0',
    '2147483647',
  )
  own(
    'lattice.batch_rows',
    'integer',
    '200',
    'Sets the minimum table size, in rows, for batch execution.',
    '0',
    '2147483647',
  )
  own(
    'lattice.consistency',
    'enum',
    'quorum',
    'Sets how many replicas of a quorum table, or peers of a stream table, must respond.',
  )
  own('lattice.ttl', 'string', '', 'Sets the lifetime of the rows that statements write to quorum tables.')
  own('lattice.commit_tokens', 'bool', 'off', 'Gives each commit a token, by which any node tells its outcome.')
  own('lattice.commit_token', 'string', '', "Shows the token of the session's next commit.")
  facts.set('lattice.commit_token', { ...facts.get('lattice.commit_token')!, context: 'internal' })
  own('lattice.track_session', 'bool', 'off', "Reports the session's state, so that its client can move it.")
  own('lattice.fence_primary', 'bool', 'on', 'Makes pg_promote() stop the old primary.')
  own(
    'lattice.peer_timeout',
    'integer',
    '5000',
    'Sets how long a statement waits for the peers of stream tables.',
    '1',
    '3600000',
    'ms',
  )
  restrict('lattice.consistency', [...consistencyLevels])
  own(
    'lattice.distributed_execution',
    'enum',
    'auto',
    'Sets when a query runs on several nodes or threads. auto chooses by cost.',
  )
  restrict('lattice.distributed_execution', [...distributionModes])
  own(
    'lattice.slot_retention',
    'integer',
    '0',
    'Sets how far a new replication slot may fall behind. 0 leaves that to the disk.',
    '0',
    '2147483647',
    'ms',
  )
  own('hnsw.ef_search', 'integer', '40', 'Sets the search effort of hnsw indexes.', '1', '1000')
  own('ivfflat.probes', 'integer', '1', 'Sets the search effort of ivfflat indexes.', '1', '32768')
  own(
    'lattice.plan_cache',
    'bool',
    'on',
    'Caches plans and shares them between statements that differ only in literals.',
  )
  const ofNode = (...given: Parameters<typeof own>) => {
    own(...given)
    facts.set(given[0], { ...facts.get(given[0])!, context: 'sighup' })
  }
  ofNode('lattice.maintenance_window', 'string', '', 'Sets when heavy background jobs may run. Empty means always.')
  ofNode('lattice.maintenance_timezone', 'string', 'UTC', 'Sets the time zone of the maintenance window.')
  ofNode('lattice.auto_split', 'bool', 'on', 'Splits partitions as they grow.')
  ofNode('lattice.auto_rebalance', 'bool', 'on', 'Moves replicas and leases to balance the nodes. Repairs always run.')
  ofNode('lattice.auto_merge', 'bool', 'on', 'Merges small, idle neighbouring partitions.')
  ofNode('lattice.fill_in_order', 'bool', 'off', 'Fills the nodes in the order of their ids instead of evenly.')
  ofNode('lattice.read_leases', 'bool', 'on', "Lets followers in the leader's region serve reads without a message.")
  const splitLoad = 'Sets the requests per second in a region from which hot partitions split. 0 means never.'
  ofNode('lattice.split_load', 'integer', '1000', splitLoad, '0', '2147483647')
  const splitSize = "Sets the size above which partitions split. 0 uses the node's splitBytes."
  ofNode('lattice.split_size', 'integer', '0', splitSize, '0', '2147483647', 'kB')
  const ofSuperuser = (...given: Parameters<typeof own>) => {
    own(...given)
    facts.set(given[0], { ...facts.get(given[0])!, context: 'superuser' })
  }
  ofSuperuser(
    'plpgsql.variable_conflict',
    'enum',
    'error',
    'Resolves PL/pgSQL names that are both a column and a variable.',
  )
  restrict('plpgsql.variable_conflict', variableConflicts)
  const ceiling = 'Sets the ceiling of lattice.statement_memory for roles that are not superusers.'
  ofSuperuser('lattice.max_statement_memory', 'integer', '1048576', ceiling, '1024', '2147483647', 'kB')
  const weight = "Sets a role's share of a busy thread, relative to other roles."
  ofSuperuser('lattice.cpu_weight', 'integer', '100', weight, '1', '10000')
  const roleMemory = "Sets the memory that a role's sessions may hold together on one node. 0 means no limit."
  ofSuperuser('lattice.role_memory', 'integer', '0', roleMemory, '0', '2147483647', 'kB')
  const admission = 'Sets how long a new transaction may queue on an overloaded node. Superusers have no limit.'
  ofSuperuser('lattice.admission_timeout', 'integer', '5000', admission, '1', '2147483647', 'ms')
  ofSuperuser('lattice.diagnostics', 'bool', 'on', 'Times statements, and samples metrics for history and alerts.')
  const slow = 'Sets the duration from which a statement enters the slow-query log. -1 turns the log off.'
  ofSuperuser('lattice.slow_query_threshold', 'integer', '100', slow, '-1', '2147483647', 'ms')
  ofNode('lattice.alert_rules', 'string', '', 'Adds alert rules, or replaces built-in ones.')
  ofNode(
    'lattice.adaptive_indexing',
    'bool',
    'off',
    'Creates the indexes that slow queries lack, and drops unused ones.',
  )
  const budget = 'Sets the total size of adaptive indexes.'
  ofNode('lattice.adaptive_index_budget', 'integer', '1048576', budget, '0', '2147483647', 'kB')
  const unused = 'Sets how long an adaptive index may go unused before it is dropped.'
  ofNode('lattice.adaptive_index_unused', 'integer', '604800', unused, '60', '2147483647', 's')
}
load()

/** Values that differ from PostgreSQL's own defaults. */
const overrides: Record<string, string> = {
  server_version: '15.18',
  server_version_num: '150018',
  server_encoding: 'UTF8',
  client_encoding: 'UTF8',
  timezone: 'UTC',
  datestyle: 'ISO, MDY',
  lc_collate: 'C',
  lc_ctype: 'C',
  lc_messages: 'C',
  lc_monetary: 'C',
  lc_numeric: 'C',
  lc_time: 'C',
  search_path: '"$user", public',
  integer_datetimes: 'on',
  in_hot_standby: 'off',
  is_superuser: 'on',
  work_mem: '65536',
  log_timezone: 'UTC',
  default_text_search_config: 'pg_catalog.english',
  max_identifier_length: '63',
  'pg_stat_statements.save': 'off',
  block_size: '16384',
  application_name: '',
  wal_level: 'logical',
  max_replication_slots: '100',
  fsync: 'on',
}

/** What PostgreSQL reports to clients as ParameterStatus. */
export const reportedSettings = [
  'application_name',
  'client_encoding',
  'DateStyle',
  'default_transaction_read_only',
  'in_hot_standby',
  'integer_datetimes',
  'IntervalStyle',
  'is_superuser',
  'server_encoding',
  'server_version',
  'session_authorization',
  'standard_conforming_strings',
  'TimeZone',
]

/** They are set like others, but not listed; see roles.ts. */
const roleSettings: ReadonlySet<string> = new Set(['role', 'session_authorization'])

interface Undo {
  /** Counts the session's changes, also those taken back. */
  readonly number: number
  readonly key: string
  before: string | undefined
  readonly local: boolean
}

export type SavedSettings = Record<'values' | 'initial', ReadonlyMap<string, string>>

export class Settings {
  /** Rises whenever `save` or `committed` may return something else. */
  revision = 0
  /** Called with the lower-case name of each setting that is read. */
  onRead: ((name: string) => void) | undefined
  #values = new Map<string, string>()
  #initial = new Map<string, string>()
  /** The values of ALTER SYSTEM, which all other sources override. */
  #system: ReadonlyMap<string, string> = new Map()
  #undo: Undo[] = []
  #changes = 0
  readonly #changed: (name: string, value: string) => void

  constructor(changed: (name: string, value: string) => void, maxConnections = defaultMaxConnections) {
    this.#initial.set('max_connections', String(maxConnections))
    this.#changed = changed
  }

  /** Raises undefined_object for a name that is none. */
  get(name: string): string {
    const value = this.find(name)
    if (value === undefined) throw new DbError('undefined_object', `unrecognized configuration parameter "${name}"`)
    return value
  }

  find(name: string): string | undefined {
    const key = name.toLowerCase()
    this.onRead?.(key)
    return (
      this.#values.get(key) ?? this.#initial.get(key) ?? this.#system.get(key) ?? overrides[key] ?? facts.get(key)?.boot
    )
  }

  /** Whether SET or set_config has overridden the session's default. */
  isSet(name: string): boolean {
    return this.#values.has(name.toLowerCase())
  }

  /** Returns the value that SET, the role or the connection gave, but not the built-in default. `name` is lower case. */
  explicit(name: string): string | undefined {
    return this.#values.get(name) ?? this.#initial.get(name) ?? this.#system.get(name)
  }

  isFromSystem(name: string): boolean {
    const key = name.toLowerCase()
    return this.#system.has(key) && !this.#initial.has(key) && !this.#values.has(key)
  }

  /** Returns the value of ALTER SYSTEM as SHOW would print it, even if another source overrides it. */
  showSystem(name: string): string | undefined {
    const [value, unit] = [this.#system.get(name.toLowerCase()), facts.get(name.toLowerCase())?.unit]
    return value !== undefined && unit ? withUnit(value, unit) : value
  }

  /** @param values validated, by lower-case name */
  applySystem(values: ReadonlyMap<string, string>): void {
    const keys = [...new Set([...this.#system.keys(), ...values.keys()])]
    const before = keys.map((key) => this.find(key))
    this.#system = values
    this.#announce(keys, before)
  }

  /** As SHOW prints it: with a unit where there is one. */
  show(name: string): string {
    const value = this.get(name)
    const f = facts.get(name.toLowerCase())
    return f?.unit ? withUnit(value, f.unit) : value
  }

  number(name: string): number {
    return Number(this.get(name))
  }

  on(name: string): boolean {
    return this.get(name) === 'on'
  }

  /** What the planner goes by now. */
  get planning(): PlanSettings {
    this.#planning ??= {
      compileThreshold: this.number('lattice.compile_threshold') * knobs.compileThresholdScale,
      batchRows: this.number('lattice.batch_rows') * knobs.batchRowsScale,
      distribution: this.get('lattice.distributed_execution') as PlanSettings['distribution'],
      parallel: this.number('max_parallel_workers_per_gather') > 0,
      adaptiveJoinRows: this.number('lattice.adaptive_join_rows'),
      workMemory: this.number('work_mem') * 1024,
      hashMemory: this.number('work_mem') * 1024 * this.number('hash_mem_multiplier'),
      disabled: new Set(planWays.filter((way) => !this.on(`enable_${way}`))),
      replica: this.get('session_replication_role') === 'replica',
      hasEscapes: !this.on('standard_conforming_strings'),
      rowSecurity: this.on('row_security'),
      peerFallback: this.get('lattice.consistency') === 'one',
    }
    return this.#planning
  }
  #planning: PlanSettings | undefined

  /** A default of the session (from startup or ALTER ROLE SET): RESET goes back to it. */
  initialize(name: string, value: string): void {
    const key = name.toLowerCase()
    if (!facts.has(key) && !name.includes('.') && !roleSettings.has(key)) {
      throw new DbError('undefined_object', `unrecognized configuration parameter "${name}"`)
    }
    this.#initial.set(key, validate(name, value, this.get('DateStyle')))
    this.revision++
    this.#planning = undefined
    this.#changed(facts.get(key)?.name ?? name, this.get(name))
  }

  set(name: string, value: string | undefined, local: boolean): void {
    const key = name.toLowerCase()
    // Pools set the same values for each request.
    const isChecked = value === undefined || value === this.#values.get(key)
    if (isChecked) checkChangeable(name)
    const checked = isChecked ? value : checkSetting(name, value, this.get('DateStyle'))
    // Once it has been set it is known, and empty, for as long as the session lasts.
    if (key.includes('.') && this.find(key) === undefined) this.#initial.set(key, '')
    this.#undo.push({ number: this.#changes++, key, before: this.#values.get(key), local })
    this.#put(key, checked)
  }

  /**
   * A function's SET clause: holds until what is returned is called. That also ends a SET LOCAL of the same parameter made
   * meanwhile, and nothing else. It does not move `mark`: savepoints may outlast it.
   */
  lay(name: string, value: string): () => void {
    this.set(name, value, true)
    const { key, before } = this.#undo.pop()!
    const first = this.#changes
    return () => {
      const since = this.#undo.slice(this.#undo.findLastIndex((u) => u.number < first) + 1).filter((u) => u.key === key)
      for (const u of since) u.before = before
      if (since.at(-1)?.local !== false) this.#put(key, before)
    }
  }

  resetAll(): void {
    for (const key of [...this.#values.keys()]) {
      if (roleSettings.has(key)) continue
      this.#undo.push({ number: this.#changes++, key, before: this.#values.get(key), local: false })
      this.#put(key, undefined)
    }
  }

  /** The session's own values, outside a transaction. */
  save(): SavedSettings {
    return { values: this.#values, initial: this.#initial }
  }

  restore({ values, initial }: SavedSettings): void {
    const keys = [...new Set([values, initial, this.#values, this.#initial].flatMap((map) => [...map.keys()]))]
    const before = keys.map((key) => this.find(key))
    this.#values = new Map(values)
    this.#initial = new Map(initial)
    this.revision++
    this.#announce(keys, before)
  }

  #announce(keys: readonly string[], before: readonly (string | undefined)[]): void {
    for (const [i, key] of keys.entries()) {
      if (this.find(key) === before[i]) continue
      this.#planning = undefined
      this.#changed(facts.get(key)?.name ?? key, this.find(key) ?? '')
    }
  }

  get mark(): number {
    return this.#undo.length
  }

  /** Returns the values that a rollback of the transaction would leave. */
  committed(): Map<string, string> {
    const values = new Map(this.#values)
    for (const { key, before } of this.#undo.toReversed()) {
      if (before === undefined) values.delete(key)
      else values.set(key, before)
    }
    return values
  }

  /** The names that the transaction has set without LOCAL. */
  lastingChanges(): string[] {
    return this.#undo.filter(({ local }) => !local).map(({ key }) => key)
  }

  /** Returns a function that undoes later changes. Unlike a rollback, it also forgets the custom names that they added. */
  checkpoint(): () => void {
    const [mark, known] = [this.mark, this.#initial.size]
    return () => {
      this.rollbackTo(mark)
      if (this.#initial.size > known)
        for (const key of [...this.#initial.keys()].slice(known)) this.#initial.delete(key)
    }
  }

  rollbackTo(mark: number): void {
    while (this.#undo.length > mark) {
      const { key, before } = this.#undo.pop()!
      this.#put(key, before)
    }
  }

  /** Keeps what SET set and undoes what SET LOCAL did. */
  commit(): void {
    if (this.#undo.length === 0) return
    const undo = this.#undo
    this.#undo = []
    this.revision++
    const restored = new Map<string, string | undefined>()
    for (const { key, local, before } of undo)
      if (!local) restored.delete(key)
      else if (!restored.has(key)) restored.set(key, before)
    for (const [key, before] of [...restored].reverse()) this.#put(key, before)
  }

  rollback(): void {
    this.rollbackTo(0)
  }

  *all(): Iterable<{ facts: SettingFacts; value: string }> {
    for (const f of facts.values()) yield { facts: f, value: this.get(f.name) }
    for (const [key, value] of this.#values) {
      if (!facts.has(key) && !roleSettings.has(key)) yield { facts: { ...customFacts, name: key }, value }
    }
  }

  #put(key: string, value: string | undefined): void {
    const before = this.find(key)
    this.revision++
    if (value === undefined) this.#values.delete(key)
    else this.#values.set(key, value)
    const after = this.find(key)
    if (before === after) return
    this.#planning = undefined
    this.#changed(facts.get(key)?.name ?? key, after ?? '')
  }
}

/** The session limit of an embedded database. A server uses limits.connections. */
export const defaultMaxConnections = 1000

const customFacts: SettingFacts = {
  name: '',
  unit: null,
  category: 'Customized Options',
  context: 'user',
  type: 'string',
  min: null,
  max: null,
  values: [],
  boot: '',
  description: '',
}

const memoryUnits: Record<string, number> = { B: 1, kB: 1024, MB: 1024 ** 2, GB: 1024 ** 3, TB: 1024 ** 4 }
const timeUnits: Record<string, number> = { us: 0.001, ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 }

function checkChangeable(name: string): void {
  const f = facts.get(name.toLowerCase())
  if (f === undefined && !name.includes('.') && !roleSettings.has(name.toLowerCase()))
    throw new DbError('undefined_object', `unrecognized configuration parameter "${name}"`)
  if (f?.context === 'internal')
    throw new DbError('cant_change_runtime_param', `parameter "${f.name}" cannot be changed`)
  if (f?.context === 'postmaster')
    throw new DbError(
      'cant_change_runtime_param',
      `parameter "${f.name}" cannot be changed without restarting the server`,
    )
  if (f?.context === 'sighup')
    throw new DbError('cant_change_runtime_param', `parameter "${f.name}" cannot be changed now`)
}

/** The value as SHOW has it. Raises what SET raises. */
export function checkSetting(name: string, value: string, current?: string): string {
  checkChangeable(name)
  requireImplemented(name, value)
  return validate(name, value, current)
}

/** Settings whose other values would change results in PostgreSQL. */
const fixedAtDefault = new Set(['array_nulls', 'transform_null_equals', 'timezone_abbreviations', 'exit_on_error'])

/** Whether a stored `name=value` has a value that only earlier releases accepted. Its readers skip it. */
export function isRetiredSetting(stored: string): boolean {
  const value = /^plpgsql\.variable_conflict=(.*)$/is.exec(stored)?.[1].toLowerCase()
  return value !== undefined && !variableConflicts.some((known) => known === value)
}

export function isImplemented(name: string, value: string): boolean {
  const key = name.toLowerCase()
  return !fixedAtDefault.has(key) || ['Default', facts.get(key)!.boot].includes(validate(name, value))
}

export function requireImplemented(name: string, value: string): void {
  if (isImplemented(name, value)) return
  throw new DbError('feature_not_supported', `${name.toLowerCase()} = ${value} is not supported`, {
    hint: 'Leave the setting at its default.',
  })
}

/** @param current what DateStyle is now */
function validate(name: string, value: string, current = 'ISO, MDY'): string {
  const f = facts.get(name.toLowerCase())
  if (f === undefined) return value
  switch (f.type) {
    case 'bool':
      return boolean(f, value)
    case 'enum': {
      const found =
        f.values.find((v) => v.toLowerCase() === value.toLowerCase()) ??
        (/^(on|true|yes|1|off|false|no|0)$/i.test(value) ? f.values.find((v) => v === boolean(f, value)) : undefined)
      if (found === undefined) {
        throw new DbError('invalid_parameter_value', `invalid value for parameter "${f.name}": "${value}"`, {
          hint: `Available values: ${f.values.join(', ')}.`,
        })
      }
      return found
    }
    case 'integer':
    case 'real':
      return number(f, value)
    default:
      return special(f.name, value, current)
  }
}

function boolean(f: SettingFacts, value: string): string {
  if (/^(t|tr|tru|true|y|ye|yes|on|1)$/i.test(value)) return 'on'
  if (/^(f|fa|fal|fals|false|n|no|of|off|0)$/i.test(value)) return 'off'
  throw new DbError('invalid_parameter_value', `parameter "${f.name}" requires a Boolean value`)
}

function number(f: SettingFacts, value: string): string {
  const m = /^\s*([+-]?(?:\d+\.?\d*(?:e[+-]?\d+)?|\.\d+))\s*([a-zA-Z]*)\s*$/.exec(value)
  const fail = () => new DbError('invalid_parameter_value', `invalid value for parameter "${f.name}": "${value}"`)
  if (m === null) throw fail()
  let n = Number(m[1])
  if (m[2] !== '') {
    const unit = f.unit ?? ''
    const base = /^(\d*)([a-zA-Z]+)$/.exec(unit)
    const table = base !== null && base[2] in timeUnits ? timeUnits : memoryUnits
    if (base === null || !(m[2] in table) || !(base[2] in table)) throw fail()
    n = (n * table[m[2]]) / (table[base[2]] * Number(base[1] || 1))
  }
  if (f.type === 'integer') n = Math.round(n)
  if ((f.min !== null && n < Number(f.min)) || (f.max !== null && n > Number(f.max))) {
    throw new DbError(
      'invalid_parameter_value',
      `${n}${f.unit ? ` ${f.unit}` : ''} is outside the valid range for parameter "${f.name}" (${f.min} .. ${f.max})`,
    )
  }
  return String(n)
}

function special(name: string, value: string, current: string): string {
  switch (name) {
    case 'client_encoding': {
      const plain = value.toUpperCase().replaceAll(/[-_"' ]/g, '')
      if (plain === 'UTF8' || plain === 'UNICODE') return 'UTF8'
      if (plain === 'SQLASCII') return 'SQL_ASCII'
      throw new DbError('invalid_parameter_value', `invalid value for parameter "client_encoding": "${value}"`, {
        detail: 'The server supports only UTF8.',
      })
    }
    case 'DateStyle':
      return dateStyle(value, current)
    case 'TimeZone': {
      if (/^(default|local)$/i.test(value)) return 'UTC'
      return /^INTERVAL /.test(value) ? intervalZone(value.slice(9)) : checkZone(value)
    }
    case 'default_text_search_config': {
      const plain = value.replace(/^pg_catalog\./, '')
      // SET looks a user's configuration up (roles.ts). A stored default may name one that a restore has yet to create.
      return configurationNames.has(plain) ? `pg_catalog.${plain}` : value
    }
    default:
      return value
  }
}

const styles: Readonly<Record<string, string>> = { ISO: 'ISO', SQL: 'SQL', POSTGRES: 'Postgres', GERMAN: 'German' }

/** What is not said stays as it is. */
function dateStyle(value: string, current: string): string {
  const wrong = (detail: string) =>
    new DbError('invalid_parameter_value', `invalid value for parameter "DateStyle": "${value}"`, { detail })
  let style: string | undefined
  let order: string | undefined
  const say = (before: string | undefined, now: string): string => {
    if (before !== undefined && before !== now) throw wrong('Conflicting "datestyle" specifications.')
    return now
  }
  const words = value.split(',').map((p) => p.trim().toUpperCase())
  for (const word of words) {
    if (word in styles) style = say(style, styles[word])
    else if (word === 'MDY' || word === 'US' || word.startsWith('NONEURO')) order = say(order, 'MDY')
    else if (word === 'DMY' || word.startsWith('EURO')) order = say(order, 'DMY')
    else if (word === 'YMD') order = say(order, 'YMD')
    else if (word !== 'DEFAULT' && word !== '') throw wrong(`Unrecognized key word: "${word.toLowerCase()}".`)
  }
  if (style === 'German') order ??= 'DMY'
  const [ownStyle, ownOrder] = (words.includes('DEFAULT') ? 'ISO, MDY' : current).split(', ')
  return `${style ?? ownStyle}, ${order ?? ownOrder}`
}

function checkZone(zone: string): string {
  // A number is hours east of Greenwich.
  if (/^[+-]?\d+(\.\d+)?$/.test(zone)) return posixZone(Number(zone) * 3600)
  try {
    new Intl.DateTimeFormat('en', { timeZone: /^[+-]/.test(zone) ? 'not a name' : zone })
    return canonicalCase(zone)
  } catch {
    const found = findZone(zone)
    if (found !== undefined && found.offsetAt(unixEpochSeconds) % 60 !== 0)
      throw new DbError('invalid_parameter_value', `time zone "${zone}" appears to use leap seconds`, {
        detail: 'PostgreSQL does not support leap seconds.',
      })
    if (found !== undefined) return found.name
    throw new DbError('invalid_parameter_value', `invalid value for parameter "TimeZone": "${zone}"`)
  }
}

/** SET TIME ZONE INTERVAL '-08:00' HOUR TO MINUTE. */
function intervalZone(text: string): string {
  const parts = /^([+-]?)(\d+)(?::(\d+))?(?::(\d+))?/.exec(text.trim())
  if (parts === null)
    throw new DbError('invalid_parameter_value', `invalid value for parameter "TimeZone": "INTERVAL '${text}'"`)
  const seconds = Number(parts[2]) * 3600 + Number(parts[3] ?? 0) * 60 + Number(parts[4] ?? 0)
  return posixZone(parts[1] === '-' ? -seconds : seconds)
}

/** A fixed offset in seconds east as PostgreSQL keeps it: its label, then the same with POSIX's sign. */
function posixZone(seconds: number): string {
  const size = Math.abs(Math.round(seconds))
  const two = (n: number) => String(n).padStart(2, '0')
  const minutes = size % 3600 === 0 ? '' : `:${two(Math.floor(size / 60) % 60)}`
  const text = `${two(Math.floor(size / 3600))}${minutes}${size % 60 === 0 ? '' : `:${two(size % 60)}`}`
  const [label, posix] = seconds < 0 ? ['-', '+'] : ['+', '-']
  return `<${label}${text}>${posix}${text}`
}

function canonicalCase(zone: string): string {
  if (/^(utc|gmt)$/i.test(zone)) return zone.toUpperCase()
  return Intl.supportedValuesOf('timeZone').find((z) => z.toLowerCase() === zone.toLowerCase()) ?? zone
}

function withUnit(value: string, unit: string): string {
  const n = Number(value)
  if (n <= 0 || !Number.isInteger(n)) return n === 0 || n === -1 ? value : value + unit
  const base = /^(\d*)([a-zA-Z]+)$/.exec(unit)
  if (base === null) return value
  const table = base[2] in timeUnits ? timeUnits : memoryUnits
  const size = n * Number(base[1] || 1) * table[base[2]]
  let name = base[2]
  for (const larger in table) if (table[larger] > table[name] && size % table[larger] === 0) name = larger
  return `${size / table[name]}${name}`
}

export { facts as settingFacts, validate as validateSetting }
