/**
 * Runs a script with one interruption, beside a competing session, and compares it with the uninterrupted run. A unit that
 * fails with a retryable error runs again, so any effect of the failed attempt shows as a difference.
 */
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import type pg from 'pg'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { nodeOf, type Site, value } from './breakable.ts'
import type { Exclusion, Step, Unit } from './scripts.ts'

export interface Interruption {
  readonly kind: 'reset' | 'half-open' | 'kill' | 'overload'
  /** The number of a message, or for 'overload' of a request. */
  readonly at: number
}

/** A SQLSTATE, or the tags and rows. */
type Result = string | unknown[]

export interface Baseline {
  readonly messages: number
  readonly results: readonly (readonly Result[])[]
  /** The stored rows before each unit, and at the end. */
  readonly states: readonly unknown[]
}

const generated = ['id', 'ref', 'at']
const attempts: Record<Exclusion, string> = {
  advisory: 'select 1 where pg_try_advisory_xact_lock(1)',
  table: 'lock table gate nowait; select 1',
  row: 'select 1 from job where id = 1 for update skip locked',
}
let runs = 0

export class Run {
  readonly #site: Site
  readonly #modes: readonly string[]
  readonly #number = ++runs
  #app!: pg.PoolClient
  #requests = 0
  #overloaded = -1
  /** Of the open transaction. */
  #held: Exclusion | undefined
  #hasSnapshot = false
  #wasDisturbed = false
  #violation: string | undefined
  /** The generated values that the application has been told. */
  readonly #told: Record<string, unknown>[] = []

  constructor(site: Site, modes: readonly string[]) {
    this.#site = site
    this.#modes = modes
  }

  async #open(): Promise<void> {
    this.#app = await this.#site.session([2, 3], { pipeline: true } as pg.PoolConfig)
  }

  async #state(): Promise<unknown> {
    const tables = [
      "select concat_ws(' ', what, tenant, who) as w, run from entry",
      ...this.#modes.map((mode) => `select what, run from in_${mode}`),
    ]
    if (this.#modes.includes('local')) await this.#site.cluster.advance('300ms')
    return value(
      this.#site.admin,
      `select array(select w from (${tables.join(' union all ')}) t where run = $1 order by 1)`,
      [this.#number],
    )
  }

  async #send({ text, name, isExtended, takes, takesSnapshot }: Step): Promise<Result> {
    if (this.#requests++ === this.#overloaded) this.#overload()
    const query = {
      text: text.replaceAll('@', String(this.#number)),
      name,
      ...(isExtended && { queryMode: 'extended' }),
    }
    try {
      const results = [await this.#app.query(query)].flat()
      this.#held ??= takes
      this.#hasSnapshot ||= takesSnapshot === true
      return results.map(({ command, rows }) => [command, ...rows.map((row) => this.#normalized(row))])
    } catch (error) {
      return (error as pg.DatabaseError).code ?? 'closed'
    }
  }

  #normalized(row: Record<string, unknown>): object {
    if ('id' in row) this.#told.push(row)
    // The competitor's write may precede the snapshot, and must not enter it later.
    if ('is_disturbed' in row) return { is_disturbed: row.is_disturbed && !this.#wasDisturbed }
    return Object.entries(row).filter(([name]) => !generated.includes(name) && name !== 'run')
  }

  /** The node's next transaction is not admitted. */
  #overload(): void {
    const { scheduler } = (this.#site.cluster.opened(nodeOf(this.#app)).database as Database).io
    const admit = (): (() => void) => {
      this.#endOverload()
      return () => {}
    }
    Object.assign(scheduler, { mustQueue: () => true, admit })
    this.#endOverload = () => ['mustQueue', 'admit'].map((name) => Reflect.deleteProperty(scheduler, name))
  }
  #endOverload: () => unknown = () => {}

  async #unit({ steps, isPipelined }: Unit): Promise<Result[]> {
    const results: Result[] = isPipelined ? await Promise.all(steps.map((step) => this.#send(step))) : []
    const isBlock = /^(begin|start)/.test(steps[0].text)
    for (const step of steps.slice(results.length)) {
      const result = await this.#send(step)
      // Outside a block, each request is a transaction.
      results.push(!isBlock && result === '53000' && !step.releases ? await this.#send(step) : result)
    }
    this.#held = undefined
    this.#hasSnapshot = false
    return results
  }

  async baseline(script: readonly Unit[]): Promise<Baseline> {
    await this.#open()
    let messages = 0
    this.#site.links.cut = { at: () => messages++ < 0 }
    const [results, states] = [[] as Result[][], [await this.#state()]]
    for (const unit of script) {
      results.push(await this.#unit(unit))
      states.push(await this.#state())
    }
    this.#site.links.cut = undefined
    this.#app.release(true)
    assert.deepEqual(
      results.flat().filter((result) => typeof result === 'string' && result !== '22012'),
      [],
    )
    return { messages, results, states }
  }

  /** Takes the lock that the application believes it has, and changes a row that its snapshot hides. */
  async #compete(killed: number | undefined, stateBefore: () => unknown): Promise<void> {
    const { cluster, admin } = this.#site
    const held = this.#held
    this.#wasDisturbed = !this.#hasSnapshot
    if (killed !== undefined) await cluster.kill(killed)
    await admin.query('update noise set n = $1', [this.#number])
    if (held === undefined) return
    await cluster.advance(killed === undefined ? '20ms' : '6s')
    const isTaken = await admin.query(attempts[held]).then(
      (result) => [result].flat().at(-1)!.rowCount === 1,
      () => false,
    )
    if (isTaken && isDeepStrictEqual(await this.#state(), stateBefore()))
      this.#violation = `another session had its ${held} lock`
  }

  /** Throws an assertion error. Returns the SQLSTATE that the application has met, or 'equal'. */
  async interrupted(
    script: readonly Unit[],
    { results, states }: Baseline,
    { kind, at }: Interruption,
  ): Promise<string> {
    const { links, cluster, admin } = this.#site
    await this.#open()
    const killed = kind === 'kill' ? nodeOf(this.#app) : undefined
    let [messages, position, outcome, ending] = [0, 0, 'equal', undefined as string | undefined]
    this.#app.once('error', (error) => (ending = (error as pg.DatabaseError).code))
    if (kind === 'overload') this.#overloaded = at
    else
      links.cut = {
        at: () => messages++ === at,
        isHalfOpen: kind === 'half-open',
        gap: () => this.#compete(killed, () => states[position]),
      }
    try {
      for (; position < script.length; position++) {
        const [unit, expected] = [script[position], results[position]]
        const got = await this.#unit(unit)
        await links.gap
        const first = got.findIndex((result, i) => !isDeepStrictEqual(result, expected[i]))
        if (first < 0)
          assert.equal(this.#violation, undefined, `lost-exclusion: it committed, although ${this.#violation}`)
        this.#violation = undefined
        if (first < 0) continue
        const error = got[first] === 'closed' ? ending : got[first]
        // A session may end after a commit that has succeeded.
        const earlier = script[position - 1]?.errors.filter((one) => one === '08003') ?? []
        const allowed =
          kind === 'overload' ? (unit.steps[first].releases ? [] : ['53000']) : [...unit.errors, ...earlier]
        const seen = `${unit.steps[first].text} gave ${JSON.stringify(error)}, not ${JSON.stringify(expected[first])}`
        assert.ok(allowed.includes(error as string) && outcome === 'equal', `wrong-result: ${seen}`)
        outcome = error as string
        if (outcome === '40003' || outcome === '08003') break
        // ROLLBACK TO may catch a rejection, as it does any error.
        if (
          kind === 'overload' &&
          isDeepStrictEqual(got.at(-1), [['COMMIT']]) &&
          unit.steps.slice(0, first).some(({ text }) => text === 'savepoint s')
        )
          return outcome
        position--
      }
    } finally {
      links.cut = undefined
      this.#endOverload()
      await links.gap
      links.deliverLate()
      this.#app.release(true)
      await cluster.advance('20ms')
      if (killed !== undefined && !cluster.alive.includes(killed))
        await cluster.restart(killed).then(() => cluster.advance('3s'))
    }
    const [state, possible] = [await this.#state(), states.slice(position, position + (outcome === '40003' ? 2 : 1))]
    assert.ok(
      possible.some((one) => isDeepStrictEqual(one, state)),
      `wrong-effect: after ${outcome}, ${JSON.stringify(state)} is not in ${JSON.stringify(possible)}`,
    )
    const { rows } = await admin.query('select * from entry where run = $1', [this.#number])
    for (const row of rows) {
      const told = this.#told.findLast(({ what }) => what === row.what)
      if (told !== undefined) assert.deepEqual(row, told, 'wrong-value: a stored row is not the one that was returned')
    }
    return outcome
  }
}
