/**
 * Stream tables on each real broker. Two servers and an embedded database write while the broker and the servers are
 * killed and the topics are purged. Afterwards all hold every acknowledged transaction, applied once.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { type NodeProcess, startNode } from '../cluster/node-process.ts'
import { sampled, scaled } from '../scale.ts'
import { rowsOf } from '../sql/quorum/rows.ts'
import { holdsWithin, until } from '../wait.ts'
import { missingBroker, startBroker } from './servers/index.ts'

const patienceMs = 120_000

const schema = `
  create table ledger (peer text, n int, half int, padding text, primary key (peer, n, half)) with (replication = stream);
  create table stock (id int primary key, writer text) with (replication = stream);
  create table applied (peer text, n int, half int);
  create function count_applied() returns trigger language plpgsql
    as $$ begin insert into applied values (new.peer, new.n, new.half); return new; end $$;
  create trigger counts after insert or update on ledger for each row execute function count_applied();
  alter table ledger enable replica trigger counts`

class Peer {
  readonly name: string
  readonly acknowledged: number[] = []
  client!: Client
  process: NodeProcess | undefined
  #next = 0

  constructor(name: string) {
    this.name = name
  }

  /** Every fiftieth transaction exceeds the broker's message limit. Failures are expected only while the peer is down. */
  async write(): Promise<void> {
    const n = this.#next++
    const padding = n % 50 === 0 ? 150_000 : 10
    await this.client.script(`
      insert into ledger select '${this.name}', ${n}, half, repeat('x', ${padding}) from generate_series(1, 2) half;
      insert into stock values (${n % 5}, '${this.name} ${n}') on conflict (id) do update set writer = excluded.writer`)
    this.acknowledged.push(n)
  }

  rows(text: string): Promise<string[]> {
    return rowsOf(this.client)(text)
  }
}

/**
 * A peer may take seconds to notice that its topics were deleted, and counts as online meanwhile. Until it has
 * reconnected, a check that involves it fails with connection_failure. Returns the first result.
 */
async function repairedRows(peer: Peer): Promise<string[]> {
  let result: Promise<string[]> | undefined
  await holdsWithin(patienceMs, () => {
    result = peer.rows('select lattice_stream_check()')
    return result.then(
      () => true,
      (error) => error.code !== 'connection_failure',
    )
  })
  return result!
}

for (const kind of sampled(['http', 'nats', 'rabbitmq', 'kafka'] as const, 4, 1))
  test(`${kind}: three peers converge through kills and a purge`, { skip: missingBroker(kind) }, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-streams-'))
    const broker = await startBroker(kind, join(directory, 'broker'), { maxMessageBytes: 100_000 })
    const peers = ['a', 'b', 'embedded'].map((name) => new Peer(name))
    const [a, b, embedded] = peers
    t.after(async () => {
      for (const peer of peers) await Promise.all([peer.client?.close(), peer.process?.end('SIGKILL')])
      await broker.stop()
      rmSync(directory, { recursive: true, force: true })
    })
    const start = async (peer: Peer) => {
      peer.process = await startNode(join(directory, peer.name), {
        args: ['--broker', broker.url, '--peer-name', peer.name],
      })
      peer.client = await open(peer.process.url)
    }
    await Promise.all([start(a), start(b)])
    embedded.client = await open(join(directory, 'embedded'), { broker: broker.url, peerName: 'embedded' })
    for (const peer of peers) await peer.client.script(schema)
    const onAll = (what: string, holds: (peer: Peer) => Promise<boolean>) =>
      until(what, patienceMs, async () => (await Promise.all(peers.map(holds))).every(Boolean))
    const online = () =>
      onAll(
        'all peers are online',
        async (peer) => (await peer.rows("select name from lattice_peers where state = 'online'")).length === 3,
      )
    /** Runs the fault in the middle of each peer's writes. */
    const underLoad = async (fault: () => Promise<unknown>, victim?: Peer) => {
      const started = Promise.withResolvers<void>()
      const writers = peers.map(async (peer) => {
        for (let i = 0; i < scaled(50, 100); i++) {
          if (i === scaled(15, 30)) started.resolve()
          await peer.write().catch((error) => assert.equal(peer, victim, String(error)))
        }
      })
      await Promise.all([started.promise.then(fault), ...writers])
    }
    const kill = async (peer: Peer) => {
      await peer.process!.end('SIGKILL')
      await peer.client.close()
    }

    await online()
    await underLoad(() => kill(a), a)
    await start(a)
    await underLoad(() => broker.kill())
    await broker.restart()
    await online()
    await underLoad(() => kill(b), b)
    await underLoad(() => broker.purge(), b)
    await start(b)
    await underLoad(() => broker.deleteTopics())

    const contents = async (peer: Peer) =>
      String([
        await peer.rows('select peer, n, half, length(padding) from ledger'),
        await peer.rows('select * from stock'),
      ])
    await onAll('the tables are equal', async (peer) => (await contents(peer)) === (await contents(embedded)))
    await online()
    for (const peer of peers) {
      const whole = new Set(await peer.rows('select peer, n from ledger group by 1, 2 having count(*) = 2'))
      for (const { name, acknowledged } of peers)
        assert.deepEqual(
          acknowledged.filter((n) => !whole.has(`${name} ${n}`)),
          [],
        )
      assert.deepEqual(await peer.rows('select count(*) from ledger'), [String(2 * whole.size)])
      const applied = 'select count(*), count(distinct (peer, n, half)) as once from applied'
      const [foreign] = await peer.rows(`select count(*) from ledger where peer <> '${peer.name}'`)
      assert.deepEqual(await peer.rows(applied), [`${foreign} ${foreign}`])
      assert.deepEqual(await repairedRows(peer), ['0'])
    }
    await until('the metrics show the embedded peer online', patienceMs, async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${a.process!.httpPort}/metrics`)).text()
      return /^lattice_stream_peer_online\{peer="embedded"\} 1$/m.test(metrics)
    })
  })

test('wrong credentials block no write and appear in no log', { skip: missingBroker('nats') }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-streams-'))
  const broker = await startBroker('nats', join(directory, 'broker'), { secure: true })
  const url = new URL(broker.url)
  url.password = 'wrong-secret'
  const node = await startNode(join(directory, 'data'), { args: ['--broker', url.href] })
  t.after(async () => {
    await Promise.all([node.end('SIGKILL'), broker.stop()])
    rmSync(directory, { recursive: true, force: true })
  })
  await using db = await open(node.url)
  await db.script('create table t (id int primary key) with (replication = stream); insert into t values (1)')
  const status = async () => String(await rowsOf(db)('select state, problem from lattice_peers'))
  await until('the refusal is shown', patienceMs, async () =>
    /^offline .*(password|credentials|uthoriz)/.test(await status()),
  )
  assert.match(node.log(), /stream-broker-unavailable/)
  assert.doesNotMatch(node.log() + (await status()), /wrong-secret/)
})
