/** Runs random SQL on quorum tables and records it. */
import { DbError } from '../../../src/base/index.ts'
import { EmbeddedChannel } from '../../../src/client/connection/embedded-channel.ts'
import type { Consistency } from '../../../src/replication/quorum/index.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'
import { NodeDied, type SimNode, type SimNodes } from '../swarm/sim-nodes.ts'
import { type Call, History, type Key, type Query, type Row, type Write } from './history.ts'
import type { Plan } from './plan.ts'

const partitions = 8
const rowsPerPartition = 5
const counters = [1, 2, 3]
export const mixedCounter = 0
const levels: readonly Consistency[] = ['one', 'one', 'two', 'quorum', 'quorum', 'quorum', 'local_quorum', 'all']

export interface Turn {
  readonly node: SimNode
  readonly level: Consistency
  readonly random: SimRandom
}

export class Workload {
  readonly history = new History()
  readonly calls: Call[] = []
  /** Error counts by SQLSTATE. */
  readonly errors = new Map<string, number>()
  lastError = ''
  readonly #nodes: SimNodes
  readonly #plan: Plan
  /** Idle sessions by node incarnation. */
  readonly #sessions = new WeakMap<object, EmbeddedChannel[]>()
  readonly #keys: Key[] = Array.from({ length: partitions * rowsPerPartition }, (_, i) => ({
    p: Math.floor(i / rowsPerPartition),
    c: i % rowsPerPartition,
  }))

  /** The counters that upserts start. */
  readonly #started: number[] = []

  constructor(nodes: SimNodes, plan: Plan) {
    this.#nodes = nodes
    this.#plan = plan
  }

  async setUp(): Promise<void> {
    const { replicas, receiptReplicas } = this.#plan
    const client = this.#nodes.nodes[0].client!
    const quorum = "replication = 'quorum', replicas ="
    await client.script(`
      create table cells (p int, c int, a int, b int, primary key (p, c)) with (${quorum} ${replicas});
      create index on cells (b);
      create table counters (k int primary key, n bigint) with (${quorum} ${replicas}, "merge.n" = 'counter');
      create table receipts (id int primary key) with (${quorum} ${receiptReplicas});
      create table ledger (id int primary key)`)
    const rows = [mixedCounter, ...counters].map((k) => `(${k}, 0)`)
    await client.script(`begin; set local lattice.consistency = 'all'; insert into counters values ${rows}; commit`)
  }

  /** Runs one random operation at a random level. */
  async step(node: SimNode, random: SimRandom): Promise<void> {
    const turn = { node, random, level: random.pick(levels) }
    const dice = random.below(100)
    if (dice < 8) await this.#mixed(turn)
    else if (dice < 10) await this.#race(turn)
    else if (dice < 13) await this.#firstHits(turn)
    else await this.quorumStep(turn)
  }

  /** Runs one operation that uses only quorum tables. */
  quorumStep(turn: Turn): Promise<Call> {
    const { random } = turn
    const [p, c] = [random.below(partitions), random.below(rowsPerPartition)]
    const high = random.between(c, rowsPerPartition - 1)
    const [row, range] = [`p = ${p} and c = ${c}`, `p = ${p} and c between ${c} and ${high}`]
    const one = { p, low: c, high: c }
    const dice = random.below(100)
    if (dice < 20) return this.#insert(turn, { p, c })
    if (dice < 30)
      return this.#write(turn, { kind: 'update', ...one }, (id) => `update cells set b = ${id} where ${row}`)
    if (dice < 37) return this.#write(turn, { kind: 'delete', ...one }, () => `delete from cells where ${row}`)
    if (dice < 41) return this.#write(turn, { kind: 'delete', ...one, high }, () => `delete from cells where ${range}`)
    if (dice < 54) return this.#increment(turn)
    if (dice < 60) return this.#readCounters(turn, [random.pick(counters), ...this.#started.slice(-2)])
    const keys = this.#keys.filter((key) => key.p === p)
    if (dice < 68) return this.#read(turn, `where ${row}`, { keys: [{ p, c }] })
    if (dice < 73) return this.#read(turn, `where ${range}`, { keys: keys.slice(c, high + 1) })
    const limit = random.between(1, 3)
    const even = ({ b }: Row) => b % 2 === 0
    if (dice < 79) return this.#read(turn, `where p = ${p} order by c limit ${limit}`, { keys, limit })
    if (dice < 85) {
      const query = { keys: keys.reverse(), limit, filter: even }
      return this.#read(turn, `where p = ${p} and b % 2 = 0 order by c desc limit ${limit}`, query)
    }
    const all = this.#keys
    if (dice < 89) return this.#read(turn, 'where b % 2 = 0', { keys: all, filter: even })
    if (dice < 93) return this.#read(turn, '', { keys: all })
    const [least, most] = [this.calls.length - random.between(20, 200), this.calls.length]
    const filter = ({ b }: Row) => least <= b && b <= most
    return this.#read(turn, `where b between ${least} and ${most}`, { keys: all, filter })
  }

  /** Reads all rows, through the table and through its index, and all counters. */
  async readAll(turn: Turn): Promise<Call[]> {
    return [
      await this.#read(turn, '', { keys: this.#keys }),
      await this.#read(turn, 'where b between 0 and 1000000', { keys: this.#keys }),
      await this.#readCounters(turn, [...counters, ...this.#started]),
    ]
  }

  #insert(turn: Turn, { p, c }: Key): Promise<Call> {
    const text = (id: number) => `insert into cells values (${p}, ${c}, ${id}, ${id})`
    return this.#write(turn, { kind: 'insert', p, low: c, high: c }, text)
  }

  /** All gateways insert a new key at the same instant, so that timestamps tie. */
  async #race(turn: Turn): Promise<void> {
    const key = { p: this.#keys.length, c: 0 }
    this.#keys.push(key)
    await Promise.all(this.#nodes.alive().map((node) => this.#insert({ ...turn, node }, key)))
  }

  #write(turn: Turn, write: Omit<Write, 'call'>, text: (id: number) => string): Promise<Call> {
    return this.#call(turn, text, async (session, call) => {
      this.history.writes.push({ ...write, call })
      const { tag } = await session.query(call.text, [], false)
      // An UPDATE that finds no row writes nothing.
      if (tag === 'UPDATE 0')
        this.history.writes.splice(
          this.history.writes.findIndex((other) => other.call === call),
          1,
        )
    })
  }

  #read(turn: Turn, clauses: string, query: Query): Promise<Call> {
    return this.#call(
      turn,
      () => `select * from cells ${clauses}`,
      async (session, call) => {
        const { rows } = await session.query(call.text, [], false)
        this.history.reads.push({ ...query, call, rows })
      },
    )
  }

  /** All gateways upsert a new counter at the same instant. */
  async #firstHits(turn: Turn): Promise<void> {
    const counter = 100 + this.#started.length
    this.#started.push(counter)
    // A row that is lost with its only replica takes later increments with it.
    const level = this.#plan.ringChanges.includes('lose') ? 'quorum' : turn.level
    await Promise.all(this.#nodes.alive().map((node) => this.#increment({ ...turn, level, node }, counter)))
  }

  #increment(turn: Turn, counter = turn.random.pick(counters)): Promise<Call> {
    const n = turn.random.between(1, 9)
    const upserts = n % 2 === 0 || !counters.includes(counter)
    return this.#call(
      turn,
      () =>
        upserts
          ? `insert into counters values (${counter}, ${n}) on conflict (k) do update set n = counters.n + excluded.n`
          : `update counters set n = n + ${n} where k = ${counter}`,
      async (session, call) => {
        this.history.increments.push({ call, counter, n })
        await session.query(call.text, [], false)
      },
    )
  }

  #readCounters(turn: Turn, wanted: readonly number[]): Promise<Call> {
    return this.#call(
      turn,
      () => `select k, n::int from counters where k in (${wanted})`,
      async (session, call) => {
        const { rows } = await session.query(call.text, [], false)
        for (const counter of wanted)
          this.history.counterReads.push({
            call,
            counter,
            n: rows.find(({ k }) => k === counter)?.n ?? (counters.includes(counter) ? undefined : 0),
          })
      },
    )
  }

  #mixed(turn: Turn): Promise<Call> {
    // A write at level one may be lost with its only replica.
    const level = turn.level === 'one' && this.#plan.ringChanges.includes('lose') ? 'quorum' : turn.level
    const text = (id: number) =>
      `insert into ledger values (${id}); insert into receipts values (${id}); ` +
      `update counters set n = n + 1 where k = ${mixedCounter}`
    return this.#call({ ...turn, level }, text, async (session, call) => {
      this.history.mixed.push(call)
      await session.script(call.text)
    })
  }

  async #call(
    { node, level }: Turn,
    text: (id: number) => string,
    work: (session: EmbeddedChannel, call: Call) => Promise<void>,
  ): Promise<Call> {
    const { world } = this.#nodes
    const id = this.calls.length + 1
    const times = { startMicros: world.nowMicros, endMicros: Number.POSITIVE_INFINITY }
    const call: Call = { id, level, text: text(id), node: node.id, status: 'unknown', ...times }
    this.calls.push(call)
    const { io, opened, died } = node
    const idle = this.#sessions.get(io) ?? []
    this.#sessions.set(io, idle)
    const session = idle.pop() ?? new EmbeddedChannel(io, opened!.database, 'lattice', 'lattice', '')
    try {
      await Promise.race([
        session.query(`set lattice.consistency = '${level}'`, [], false).then(() => work(session, call)),
        died,
      ])
      call.status = 'ok'
    } catch (error) {
      if (error instanceof DbError && error.code !== 'internal_error' && error.code !== 'data_corrupted') {
        this.errors.set(error.sqlstate, (this.errors.get(error.sqlstate) ?? 0) + 1)
        this.lastError = `${error.sqlstate} ${error.message}`
        this.#nodes.note(node.id, 'statement-failed', { id, error: this.lastError })
        if (error.code !== 'statement_completion_unknown') call.status = 'failed'
      } else if (!(error instanceof NodeDied)) throw error
    }
    call.endMicros = world.nowMicros
    if (!session.broken) idle.push(session)
    return call
  }
}
