/**
 * Starts the fragments of a query on the nodes that hold its rows, and returns their output.
 *
 * It holds the output back until the fragments end or 4 MiB have arrived. A failure until then makes this node run the query
 * by itself. A later one is an error, so a result is never partial.
 */
import { DbError, knobs, probe, ROW, type Step } from '../../../base/index.ts'
import { repeat, type Timer } from '../../../io/index.ts'
import type { Type } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { sharedSnapshot } from '../read-barrier.ts'
import { requireRealRun } from '../speculation.ts'
import { RowSerializer } from '../spill.ts'
import { Exchange } from './exchange.ts'
import type { Fragment, FragmentSummary } from './fragment.ts'
import { Inflow } from './inflow.ts'

export interface Task {
  readonly node: number
  readonly id: string
  readonly fragment: Fragment
}

export interface Dispatch {
  readonly at: number
  readonly analyze: Fragment['analyze']
  /** Returns a new fragment id. */
  id(): string
}

export interface GatherOptions {
  /** The same query for this node alone. */
  readonly local: Operator
  readonly localOutputs: readonly number[]
  readonly outputs: readonly number[]
  readonly types: readonly Type[]
  /** Returns stages that start one after the other. The last one's output is gathered. */
  stages(x: Execution, dispatch: Dispatch): readonly (readonly Task[])[] | undefined
  readonly hostKind: string
  readonly details: readonly (readonly [string, string])[]
}

interface Run {
  readonly exchange: Exchange
  readonly tasks: readonly Task[]
  readonly inflow: Inflow
  readonly started: Promise<unknown>
  renewal?: Timer
  /** Rows have left, so there is no way back. */
  delivering: boolean
}

export class Gather extends Operator {
  analyze: Fragment['analyze'] = 'no'
  readonly #options: GatherOptions
  #state: 'new' | 'distributed' | 'local' = 'new'
  #run: Run | undefined
  /** For EXPLAIN ANALYZE: why the query ran on this node, or what each node did. */
  #fallback: string | undefined
  #summaries: [node: number, summary: FragmentSummary][] = []

  constructor(options: GatherOptions) {
    super()
    this.#options = options
  }
  produces(): readonly number[] {
    return this.#options.outputs
  }
  override inputs(): readonly Operator[] {
    return this.#summaries.length > 0 ? [] : [this.#options.local]
  }
  require(): void {
    this.#options.local.require(new Set(this.#options.localOutputs))
  }
  open(x: Execution): void {
    this.close(x)
  }

  next(x: Execution): Step {
    if (this.#state === 'new') this.#start(x)
    const run = this.#run
    if (run !== undefined) {
      const { inflow } = run
      if (inflow.failure === undefined) {
        if (x.session.cancelled !== undefined) throw x.session.cancelled
        run.delivering ||= inflow.saturated
        return run.delivering ? inflow.next(x) : inflow.wait(x)
      }
      this.#recover(x, run)
    }
    const { local, localOutputs, outputs } = this.#options
    const step = local.next(x)
    if (step === ROW) for (let i = 0; i < outputs.length; i++) x.r[outputs[i]] = x.r[localOutputs[i]]
    return step
  }

  /** Returns the timestamp for the fragments, or the reason why this node runs the query. */
  protected snapshot(x: Execution): number | string {
    requireRealRun(x)
    return sharedSnapshot(x) ?? 'other nodes cannot read this transaction’s snapshot'
  }

  #start(x: Execution): void {
    const at = this.snapshot(x)
    if (typeof at === 'string') return this.#runLocally(x, at)
    const exchange = x.session.service(Exchange)
    const id = (): string => `${exchange.hosts.nodeId}.${exchange.hosts.newRowId()}`
    const stages = this.#options.stages(x, { at, analyze: this.analyze, id })
    if (stages === undefined) return this.#runLocally(x, 'no node can take a part of the query')
    const start = ({ node, id, fragment }: Task) => exchange.send(node, { kind: 'start', id, fragment })
    const started = stages.reduce<Promise<unknown>>(
      (before, stage) => before.then(() => (this.#run === run ? Promise.all(stage.map(start)) : undefined)),
      Promise.resolve(),
    )
    const inflow = new Inflow(exchange, new RowSerializer(this.#options.types), this.#options.outputs)
    const sources = stages.at(-1)!.map(({ node, id }) => ({ node, fragment: id, bucket: 0 }))
    this.#summaries = []
    // Messages between threads keep their order, as do short ones to one node, so a pull need not wait for the response to its start.
    const isOrdered = exchange.hosts.hostKind === 'Worker' || stages[0][0].fragment.isWhole
    const pullable = isOrdered ? Promise.resolve(void started.catch(() => {})) : started
    inflow.read(sources, pullable, ({ node }, summary) => {
      if (summary !== undefined && this.#run === run) this.#summaries.push([node, summary])
    })
    const run: Run = { exchange, tasks: stages.flat(), inflow, started, delivering: false }
    this.#run = run
    this.#state = 'distributed'
    run.renewal = repeat(run.exchange.tasks, knobs.fragmentRenewMs, () => this.#tell(run, 'renew'))
  }

  #recover(x: Execution, { inflow, delivering }: Run): void {
    const { error, node } = inflow.failure!
    this.#stop()
    this.#summaries = []
    if (!(error instanceof DbError)) throw error
    if (!delivering) return this.#runLocally(x, error.message)
    if (error.code !== 'connection_failure') throw error
    throw new DbError('connection_failure', `the part of the query on node ${node} failed: ${error.message}`, {
      detail: 'The rows that were returned so far are incomplete.',
      hint: 'Run the query again.',
    })
  }

  #runLocally(x: Execution, reason: string): void {
    this.#state = 'local'
    probe('fragmentFallback')
    this.#fallback = reason
    this.#options.local.open(x)
  }

  #tell({ exchange, tasks }: Run, kind: 'renew' | 'cancel'): void {
    for (const [node, own] of Map.groupBy(tasks, (task) => task.node))
      exchange.send(node, { kind, ids: own.map(({ id }) => id) }).catch(() => {})
  }

  #stop(): void {
    const run = this.#run
    if (run === undefined) return
    this.#run = undefined
    run.inflow.close()
    run.renewal?.cancel()
    // A cancellation must not overtake its start. One that is lost is made up for by the missing renewal.
    void run.started.catch(() => {}).then(() => this.#tell(run, 'cancel'))
  }

  close(x: Execution): void {
    if (this.#state === 'local') this.#options.local.close(x)
    this.#stop()
    this.#state = 'new'
  }

  describe(): NodeDescription {
    const shares = this.#summaries
      .toSorted(([a], [b]) => a - b)
      .map(([node, { rows, bytes, micros, plan }], i, all): [string, string] => {
        const first = all.findIndex(([other]) => other === node)
        const host = `${this.#options.hostKind} ${node}${all[first + 1]?.[0] === node ? ` Worker ${i - first + 1}` : ''}`
        const time = this.analyze === 'timing' ? ` time=${(micros / 1000).toFixed(3)}` : ''
        return [host, [`rows=${rows} bytes=${bytes}${time}`, ...plan].join('\n')]
      })
    const fallback: [string, string][] = this.#fallback === undefined ? [] : [['Ran Locally', this.#fallback]]
    return { name: 'Gather', details: [...this.#options.details, ...fallback, ...shares] }
  }
}
