/** Runs one fragment at the gateway's snapshot. The gateway has checked the privileges. */
import { DbError, END, ROW, type Step, WAIT } from '../../base/index.ts'
import { instrument } from '../commands/instrument.ts'
import { PlanReport } from '../commands/plan-report.ts'
import type { Pulled } from '../execute/distributed/exchange.ts'
import type { Fragment } from '../execute/distributed/fragment.ts'
import { type KeyPart, keyValue } from '../execute/join/join.ts'
import { RowSerializer } from '../execute/spill.ts'
import type { Plan } from '../plan/plan.ts'
import type { QueryContext, TransactionControl } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import { PlanRun } from '../session/portals/run-plan.ts'
import { textOid } from '../types/oids.ts'
import type { Value } from '../types/type.ts'
import { FragmentPlanner } from './fragment-plans.ts'
import { Outflow } from './outflow.ts'

export interface RunningFragment {
  /** Resolves once the session has ended. */
  readonly finished: Promise<void>
  pull(bucket: number): Promise<Pulled>
  renew?(): void
  cancel(error: DbError): void
}

export class FragmentRun implements RunningFragment {
  readonly outflow: Outflow
  readonly finished: Promise<void>
  readonly #fragment: Fragment
  readonly #session: QueryContext & TransactionControl
  /** The session may then be running another fragment. */
  #hasSucceeded = false

  /** Throws if this node defines a table differently. */
  constructor(database: Database, id: string, fragment: Fragment) {
    this.#fragment = fragment
    const planner = FragmentPlanner.take(database, fragment)
    this.#session = planner.session
    this.outflow = new Outflow(database.io.tasks, fragment.buckets)
    this.finished = this.#run(id, planner)
      .then(() => (this.#hasSucceeded = true))
      .catch((error: unknown) => this.outflow.fail(typeof error === 'symbol' ? needsGateway() : error))
      .then(() => planner.release(fragment, this.#hasSucceeded))
  }

  pull(bucket: number): Promise<Pulled> {
    return this.outflow.pull(bucket)
  }

  cancel(error: DbError): void {
    if (!this.#hasSucceeded) this.#session.cancel(error)
    this.outflow.fail(error)
  }

  async #run(id: string, planner: FragmentPlanner): Promise<void> {
    const session = this.#session
    const { at, micros, settings, analyze } = this.#fragment
    const began = session.clock.monotonicMicros()
    for (const [name, value] of Object.entries({ IntervalStyle: 'postgres', ...settings }))
      session.settings.set(name, value, false)
    const tx = session.block.open()
    tx.isolation = 'repeatable read'
    tx.readOnly = true
    if (at > 0) tx.readAt(at, id)
    session.startStatement()
    // A certain snapshot would need every region's clock. If this one cannot move, the gateway runs the query.
    if (at === 0) tx.run.rerunnable = true
    ;[session.types.transactionMicros, session.types.statementMicros] = micros
    const { plan, inputs } = planner.plan(this.#fragment)
    // The first time slice would hold back the messages that start the query's other fragments.
    session.latestStatement.text = 'query fragment'
    await session.task.yield()
    const roots = [plan.operator, ...plan.builder.subplans.map((s) => s.plan)]
    const measured = analyze === 'no' ? undefined : instrument(roots, session.clock, analyze === 'timing')
    const run = new PlanRun(session, plan, [], Number.POSITIVE_INFINITY)
    try {
      for (const rows of inputs.shuffled.values()) if (rows.input.first) await this.#drive(run, () => rows.keep(run.x))
      await this.#produce(plan, run)
    } finally {
      run.close()
      for (const rows of inputs.shuffled.values()) rows.close(run.x)
    }
    const options = { verbose: false, costs: false, timing: analyze === 'timing' }
    const lines = measured && new PlanReport(plan.operator, plan.builder, measured, options).text()
    this.outflow.end({ micros: session.clock.monotonicMicros() - began, plan: lines ?? [] })
  }

  /** Takes steps until END or ROW. */
  async #drive({ x }: PlanRun, next: () => Step): Promise<Step> {
    for (;;) {
      x.startSlice()
      const step = next()
      if (step === END || step === ROW) return step
      await (step === WAIT ? x.session.task.wait(x.blocker!.ready()) : x.session.task.yield())
      if (this.#session.cancelled !== undefined) throw this.#session.cancelled
    }
  }

  async #produce({ outputs, query }: Plan, run: PlanRun): Promise<void> {
    const { buckets, partial } = this.#fragment
    const { x } = run
    const types = query.targets
      .filter(({ junk }) => !junk)
      .map(({ expr }) => x.types.types.type(partial && expr.kind === 'agg' ? textOid : expr.type))
    const key: KeyPart[] =
      buckets === 0 ? [] : [{ eval: () => null, register: outputs.at(-1), type: types.pop()!, uses: new Set() }]
    const serializer = new RowSerializer(types)
    const values: Value[] = types.map(() => null)
    /** Returns ROW when a buffer is full. */
    const fill = (): Step => {
      for (;;) {
        const step = run.next()
        if (step !== ROW) return step
        const value = buckets === 0 ? 0 : keyValue(x, key)
        // NULL joins nothing.
        if (value === undefined) continue
        for (let i = 0; i < values.length; i++) values[i] = x.r[outputs[i]]
        if (!this.outflow.add(buckets === 0 ? 0 : hashOf(value) % buckets, serializer, values)) return ROW
      }
    }
    while ((await this.#drive(run, fill)) === ROW) {
      await x.session.task.wait(this.outflow.drained())
      await x.session.task.yield()
      if (this.#session.cancelled !== undefined) throw this.#session.cancelled
    }
  }
}

function needsGateway(): DbError {
  return new DbError('feature_not_supported', 'the fragment needs a restart or the main thread')
}

/** Part of the fragment format: all nodes must send equal keys to the same bucket. */
function hashOf(key: unknown): number {
  let hash = 0
  if (typeof key === 'number' && (key | 0) === key) hash = key
  else
    for (let i = 0, text = String(key); i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193)
  // Unlike the join table's hash, so that one bucket's keys still spread over that table.
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b)
  return Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35) >>> 8
}
