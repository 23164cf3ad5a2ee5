/**
 * One seed of the change feed simulation: small, two-phase and chunked commits under crashes, network partitions, splits and
 * lease moves. One subscriber tails the table, and another reads it all at the end, after garbage collection has run.
 */
import { DbError } from '../../../src/base/index.ts'
import { storageSpan } from '../../../src/sql/execute/tables.ts'
import type { Span } from '../../../src/storage/index.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import type { TransactionStore } from '../../../src/transaction/index.ts'
import type { Violation } from '../history.ts'
import { Replay } from './replay.ts'

const keys = 120
const ignore = (error: unknown): void => {
  if (!(error instanceof DbError)) throw error
}

/** With limits so low that every path is taken. */
function storeOf(cluster: SimCluster, node: number): TransactionStore {
  const { store } = cluster.opened(node).opened
  store.largeBytes = 1024
  store.retentionMs = 4000
  store.feed.sortBytes = 16 * 1024
  store.history.pageBytes = 4096
  store.history.recent.maxBytes = 8192
  return store
}

/** Simulated time passes only inside the cluster's own calls. */
async function drive<T>(cluster: SimCluster, work: Promise<T>): Promise<T> {
  let done = false
  const end = () => (done = true)
  work.then(end, end)
  await cluster.until(() => done, '300s')
  return work
}

async function write(cluster: SimCluster, stopped: () => boolean): Promise<void> {
  const { random } = cluster
  while (!stopped()) {
    const [a, b, value] = [random.below(keys), random.below(keys), random.below(1e6)]
    const upsert = (ids: string) => `insert into t select ${ids}, ${value} on conflict (id) do update set v = ${value}`
    const small = [
      upsert(`${a}`),
      upsert(`unnest(array[${a}, ${(a + keys / 2) % keys}])`),
      `delete from t where id = ${b}`,
    ]
    const statement = random.chance(0.05) ? upsert(`generate_series(0, ${keys - 1})`) : random.pick(small)
    await cluster.connect(random.pick(cluster.alive)).query(statement).catch(ignore)
    await cluster.advance(`${random.below(150)}ms`)
  }
}

async function injectFault(cluster: SimCluster, onCrash: (node: number) => void): Promise<void> {
  const { random, nodes } = cluster
  const node = random.pick(nodes)
  const kind = random.below(5)
  if (kind === 0) await cluster.splitAt('t', random.below(keys)).catch(ignore)
  else if (kind <= 2)
    await cluster.transferPartition(random.below((await cluster.partitionsOf()).length), node).catch(ignore)
  else if (kind === 3) {
    using _ = cluster.partition(
      [node],
      nodes.filter((other) => other !== node),
    )
    await cluster.advance('1500ms')
  } else {
    await cluster.crash(node)
    onCrash(node)
    await cluster.advance('800ms')
    await cluster.restart(node)
    storeOf(cluster, node)
  }
}

/** Tails the span through one node after another. */
class Tail {
  node = 0
  #stop = () => {}
  readonly #cluster: SimCluster
  readonly #span: Span
  readonly #replay: Replay

  constructor(cluster: SimCluster, span: Span, replay: Replay) {
    this.#cluster = cluster
    this.#span = span
    this.#replay = replay
  }

  stop(): void {
    this.#stop()
  }

  move(): void {
    const replay = this.#replay
    this.stop()
    this.node = this.#cluster.random.pick(this.#cluster.alive)
    const { feed } = storeOf(this.#cluster, this.node)
    const subscription = feed.subscribe({ spans: [this.#span], after: replay.resolved, previous: true })
    let stopped = false
    this.#stop = () => {
      stopped = true
      subscription.close()
    }
    replay.restart()
    const read = async (): Promise<void> => {
      for (let batch = await subscription.next(500); !stopped; batch = await subscription.next(500)) replay.add(batch)
    }
    read().catch((error: unknown) => {
      ignore(error)
      if (!stopped) this.node = 0
    })
  }
}

async function finish(store: TransactionStore, span: Span, replay: Replay): Promise<void> {
  const subscription = store.feed.subscribe({ spans: [span], after: replay.resolved, previous: true })
  replay.restart()
  try {
    for (const end = await store.feed.now(); replay.resolved < end;) replay.add(await subscription.next(0))
    await replay.compare(store, span)
  } catch (error) {
    if (!(error instanceof DbError) || error.code !== 'snapshot_too_old') throw error
    replay.violations.push({ kind: 'feed-collected', message: 'protected history is gone', operations: [] })
  }
}

export async function runFeedSeed(
  seed: string,
  seconds: number,
): Promise<{ violations: Violation[]; changes: number }> {
  await using cluster = await simCluster({ nodes: 3, seed })
  const db = cluster.connect(1)
  await db.query('create table t (id int primary key, v int)')
  await cluster.splitAt('t', keys / 2)
  const { rows } = await db.query<{ id: number }>("select relfilenode::int as id from pg_class where relname = 't'")
  const span = storageSpan(rows[0].id)
  for (const node of cluster.nodes) cluster.skew(node, `${cluster.random.below(200)}ms`)
  const [{ feed }] = cluster.nodes.map((node) => storeOf(cluster, node))
  const start = await drive(cluster, feed.now())
  await drive(cluster, feed.protect('simulation', start, 3_600_000))
  const [tailed, late] = [new Replay(start), new Replay(start)]
  const tail = new Tail(cluster, span, tailed)
  const end = cluster.now + seconds * 1000
  const writers = Promise.all([0, 1, 2].map(() => write(cluster, () => cluster.now > end)))
  while (cluster.now <= end) {
    if (tail.node === 0 || cluster.random.chance(0.2)) tail.move()
    await cluster.advance('700ms')
    await injectFault(cluster, (node) => node === tail.node && tail.move())
  }
  await writers
  tail.stop()
  await cluster.settle()
  await cluster.advance('11s')
  for (const replay of [tailed, late])
    await drive(cluster, finish(storeOf(cluster, cluster.random.pick(cluster.nodes)), span, replay))
  const violations = [...tailed.violations, ...late.violations]
  if (tailed.changes !== late.changes)
    violations.push({
      kind: 'feed-count',
      message: `${tailed.changes} tailed, ${late.changes} scanned`,
      operations: [],
    })
  return { violations, changes: late.changes }
}
