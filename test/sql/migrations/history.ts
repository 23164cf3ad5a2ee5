/** Runs a migration history on LatticeDB and on PostgreSQL, and compares them after each step and after a restore. */
import { Draw } from '../differential/random.ts'
import {
  comparedType,
  failsEarlier,
  isAcceptedHere,
  isSameFailure,
  lostByRelease,
  refusedHere,
} from './allowed-differences.ts'
import { Connections, type Outcome, type Role } from './connections.ts'
import { namesIn, Reach } from './reach.ts'
import { hasDerivedName, Schema, type SchemaObject } from './schema.ts'
import { shrink } from './shrink.ts'
import { asUser, drawStep, forPostgres, restart } from './steps.ts'
import type { Target } from './targets.ts'
import { Writer } from './writer.ts'

class Difference extends Error {
  /** Shrinking keeps a script only if it fails with the same kind. */
  readonly kind: string

  constructor(kind: string, detail: string) {
    super(`${kind}: ${detail}`)
    this.kind = kind
  }
}

function requireSame(phase: string, subject: string, ours: Outcome, theirs: Outcome): void {
  if (ours.text === theirs.text ? isSameFailure(ours, theirs) : failsEarlier(theirs) && ours.error === undefined) return
  const shown = ({ error, text }: Outcome, other: Outcome): string =>
    error?.message ??
    text
      .split('\n')
      .filter((line) => !other.text.split('\n').includes(line))
      .slice(0, 3)
      .join(' ; ')
  throw new Difference(
    `${phase} ${ours.error?.code ?? 'ok'}/${theirs.error?.code ?? 'ok'}`,
    `${subject}\n  LatticeDB:  ${shown(ours, theirs)}\n  PostgreSQL: ${shown(theirs, ours)}`,
  )
}

function listed(schema: Schema): Outcome {
  const objects = schema.objects.map((o) => ({ ...o, type: comparedType(schema, o) }))
  const line = (o: SchemaObject): string => Object.values(hasDerivedName(o) ? { ...o, name: '' } : o).join(' ')
  return {
    text: [
      ...objects.filter((o) => !hasDerivedName(o)).map(line),
      ...objects.filter(hasDerivedName).map(line).sort(),
    ].join('\n'),
  }
}

const isRefusal = ({ error }: Outcome): boolean =>
  error !== undefined && refusedHere.some((message) => message.test(error.message))
const tableQueries = (schema: Schema, kinds: string): string[] =>
  ['audit.log', ...schema.all(kinds).map(({ name }) => name)].map((name) => `table ${name}`)
const queriesOf = (schema: Schema): string[] => [
  ...tableQueries(schema, 'r p v m'),
  ...schema.functions('q').map(({ name }) => `select ${name}()`),
]

export class Histories implements AsyncDisposable {
  /** The steps that succeeded on both servers, failed on both, or met an allowed difference; and the restored dumps. */
  readonly counts = {
    succeeded: 0,
    failed: 0,
    allowed: 0,
    restarts: 0,
    dumps: 0,
    dumpsFailingOnBoth: 0,
    endedByReportedProblem: 0,
  }
  readonly #target: Target
  readonly #postgres: { readonly port: number }
  readonly #ours: Connections
  readonly #theirs: Connections
  #schema = new Schema([])
  #reach = new Reach()

  constructor(target: Target, postgres: { readonly port: number }) {
    this.#target = target
    this.#postgres = postgres
    this.#ours = new Connections(target, 'history')
    this.#theirs = new Connections(postgres, 'history')
  }

  /** Runs the history of a seed. Returns its first difference, with the steps that led to it. */
  async check(seed: number, length: number): Promise<{ steps: string[]; difference: Difference } | undefined> {
    const steps: string[] = []
    const difference = await this.run(this.#draw(seed, length, steps))
    return difference && { steps, difference }
  }

  /** Returns a short script that shows the same kind of difference. */
  async explain({ steps, difference }: { steps: string[]; difference: Difference }): Promise<string> {
    let last = difference
    const short = await shrink(steps, async (candidate) => {
      const found = await this.run(candidate, difference.kind.startsWith('dump'))
      if (found?.kind === difference.kind) last = found
      return found === last
    })
    return `${short.join(';\n')};\n${last.message}`
  }

  *#draw(seed: number, length: number, steps: string[]): Iterable<string> {
    const writer = new Writer(new Draw(seed), this.#schema)
    while (steps.length < length) {
      writer.schema = this.#schema
      const { isReleased } = this.#target
      const upgrades = isReleased && steps.length >= length / 2
      const step = upgrades ? restart : drawStep(writer)
      if (isReleased && !upgrades && (step === restart || lostByRelease.some((form) => form.test(step)))) continue
      steps.push(step)
      yield step
    }
  }

  async run(steps: Iterable<string>, dumps = true): Promise<Difference | undefined> {
    await this.#ours.close()
    await this.#target.reset()
    await Promise.all([this.#ours.reset(), this.#theirs.reset()])
    this.#schema = await this.#theirs.schema()
    this.#reach = new Reach()
    try {
      for (const step of steps) await this.#step(step)
      if (this.#target.isReleased) return undefined
      await this.#compareReads()
      await this.#compareSchemas()
      if (dumps) await this.#compareDumps()
      return undefined
    } catch (error) {
      if (!(error instanceof Difference)) throw error
      // The release has left a definition that needs an operator.
      return error.kind === 'reported' ? void this.counts.endedByReportedProblem++ : error
    }
  }

  async #step(step: string): Promise<void> {
    if (await this.#misreadsConstants(step)) return void this.counts.allowed++
    const role = step.startsWith(asUser) ? 'app_user' : 'app_owner'
    if (step === restart) {
      await this.#ours.close()
      const upgrades = this.#target.isReleased
      await this.#target.restart()
      this.counts.restarts++
      const { rows } = await (await this.#ours.client('postgres')).query(
        "select subject, cause from lattice_problems where kind = 'catalog'",
      )
      if (rows.length > 0) throw new Difference(upgrades ? 'reported' : 'schema problem', JSON.stringify(rows))
      return this.#compareReads()
    }
    if (this.#target.isReleased) return this.#applyToRelease(role, step)
    const hasSucceeded = await this.#apply(role, step)
    await this.#compareReads(hasSucceeded ? this.#reach.of(step) : new Set(namesIn(step).slice(0, 1)))
  }

  /** @param reached the names of the objects to read, instead of all */
  async #compareReads(reached?: ReadonlySet<string>): Promise<void> {
    const all = queriesOf(this.#schema).filter((query) => reached?.has(namesIn(query)[0]) ?? true)
    // Both roles read a table without policies alike, so the second does that only when it reads everything.
    const open = this.#schema
      .all('r p')
      .flatMap(({ name }) => (reached && this.#schema.all('policy', name).length === 0 ? `table ${name}` : []))
    for (const reader of ['app_owner', 'app_user'] as const) {
      const queries = reader === 'app_owner' ? all : all.filter((query) => !open.includes(query))
      if (queries.length === 0) continue
      const [ours, theirs] = await Promise.all([this.#ours, this.#theirs].map((side) => side.runAll(reader, queries)))
      for (const [i, query] of queries.entries()) requireSame('read', `${query} as ${reader}`, ours[i], theirs[i])
    }
  }

  /**
   * PostgreSQL retypes a field without converting the rows in stored definitions, and may then crash. They also show a new
   * column's default, but only until their table is rewritten.
   */
  async #misreadsConstants(step: string): Promise<boolean> {
    const relation = (/^alter (?:table|type) (?:only )?(\S+) alter (?:attribute )?\w+ type /.exec(step) ??
      /^alter table (?:only )?(\S+) .*\badd \w+ (\S+\.y\d|[^;]* default )/.exec(step))?.[1]
    if (relation === undefined) return false
    const client = await this.#theirs.client('postgres')
    const users = `select from pg_depend join pg_type t on refobjid in (t.oid, typarray) left join pg_proc p on p.oid = objid
      where (typrelid = to_regclass($1) or typrelid in (select inhrelid from pg_inherits where inhparent = to_regclass($1)))
        and deptype = 'n' and (p.oid is null or prosqlbody is not null)
        and ($2 or (p.oid is null and objsubid = 0) or prosqlbody::text like '%:consttype ' || refobjid || ' %')`
    return (await client.query(users, [relation, step.includes(' type ')])).rowCount! > 0
  }

  /** Leaves the step's transaction open, with its deferred checks made. */
  async #begin(side: Connections, role: Role, step: string): Promise<Outcome> {
    const outcome = await side.run(role, `begin; ${step}`)
    const mayDefer =
      this.#schema.all('constraint').some(({ detail }) => detail.endsWith('t')) || step.includes('deferrable')
    const checked = outcome.error || !mayDefer ? outcome : await side.run(role, 'set constraints all immediate')
    return checked.error ? checked : outcome
  }

  async #apply(role: Role, step: string): Promise<boolean> {
    const theirs = await this.#begin(this.#theirs, role, forPostgres(step))
    const isSkipped = failsEarlier(theirs) || isAcceptedHere(step, theirs)
    const ours = isSkipped ? theirs : await this.#ours.run(role, step)
    const isRefused = isRefusal(ours)
    await this.#theirs.run(role, isRefused ? 'rollback' : 'commit')
    this.counts[isSkipped || isRefused ? 'allowed' : ours.error ? 'failed' : 'succeeded']++
    if (!isSkipped && !isRefused) requireSame('step', step, ours, theirs)
    if (ours.error || !/^(create|alter|drop)/.test(step)) return !ours.error
    // PostgreSQL's cached plans of function bodies outlive a renamed or dropped label, type or field, unlike those of a new session.
    if (/^alter (type|domain|routine|schema)|\b(drop|rename) /.test(step))
      for (const reader of ['app_owner', 'app_user'] as const) await this.#theirs.run(reader, 'discard plans')
    this.#reach.add(step)
    this.#schema = await this.#theirs.schema()
    return true
  }

  /**
   * The release has faults of its own, and no upgrade can correct rows that it wrote wrongly. So a step is kept only if it
   * leaves the same objects and stored rows. Views, policies and functions may be stale.
   */
  async #applyToRelease(role: Role, step: string): Promise<void> {
    const reached = this.#reach.of(step)
    let next: Schema | undefined
    const stateAfter = async (side: Connections, sql: string): Promise<string | undefined> => {
      const { error } = await this.#begin(
        side,
        'postgres',
        `set local role ${role}; set local search_path = public; ${sql}`,
      )
      if (error) return undefined
      await side.run('postgres', 'reset role; reset search_path')
      const schema = /\b(drop|attach)\b/.test(step) ? await side.schema() : undefined
      const tables = tableQueries((next ??= await side.schema()), 'r m').filter((query) =>
        reached.has(namesIn(query)[0]),
      )
      return [...(schema ? [listed(schema)] : []), ...(await side.runAll('postgres', tables))]
        .map(({ text }) => text)
        .join()
    }
    const state = await stateAfter(this.#theirs, forPostgres(step))
    const isKept = state !== undefined && state === (await stateAfter(this.#ours, step).catch(() => undefined))
    for (const side of [this.#ours, this.#theirs]) await side.run('postgres', isKept ? 'commit' : 'rollback')
    if (isKept) this.#reach.add(step)
    this.counts[isKept ? 'succeeded' : 'failed']++
    if (isKept) this.#schema = next!
  }

  async #compareSchemas(): Promise<void> {
    requireSame('schema', 'the catalogs', listed(await this.#ours.schema()), listed(this.#schema))
  }

  /** A restore refreshes materialized views and may reorder inherited columns, so PostgreSQL's restore decides a doubt. */
  async #compareDumps(): Promise<void> {
    await using ours = new Connections(this.#target, 'restored')
    await using theirs = new Connections(this.#postgres, 'restored')
    const skipped = new Set<string>()
    const contents = async (side: Connections): Promise<Outcome> => {
      const outcomes = [listed(await side.schema())]
      for (const role of ['app_owner', 'app_user'] as const)
        outcomes.push(...(await side.runAll(role, queriesOf(this.#schema))))
      for (const { name } of this.#schema.functions('w')) {
        const tables = tableQueries(this.#schema, 'r').filter((query) => this.#reach.of(name).has(namesIn(query)[0]))
        const called = await side.run('app_owner', `begin; select ${name}(4)`)
        if (isRefusal(called)) skipped.add(name)
        if (!skipped.has(name)) outcomes.push(called, ...(await side.runAll('app_owner', tables)))
        await side.run('app_owner', 'rollback')
      }
      return { text: outcomes.map(({ text }) => text).join('\n') }
    }
    const error = await ours.restore(this.#ours)
    this.counts[error === undefined ? 'dumps' : 'dumpsFailingOnBoth']++
    const restored = error === undefined ? await contents(ours) : undefined
    if (restored !== undefined && restored.text === (await contents(this.#ours)).text) return
    if ((await theirs.restore(this.#theirs)) !== undefined) return
    if (restored === undefined) throw new Difference('dump fails', error!)
    requireSame('dump', 'the restored database', restored, await contents(theirs))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ours.close()
    await this.#theirs.close()
  }
}
