/**
 * Live queries: the time from a one-row change to its delivery beside PGlite's `live.query`, both in memory. Then 1,000
 * subscriptions under durable writes, embedded and on a server. live-users.ts runs first.
 *
 *   npm run bench:live [-- --json] [-- --only change|fan-out|users] [-- --rows N] [-- --seconds N]
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { PGlite } from '@electric-sql/pglite'
import { live } from '@electric-sql/pglite/live'
import { type Client, open } from '../src/client/index.ts'
import { manyUsers } from './live-users.ts'
import { Options, Report, startLattice } from './report.ts'

const options = new Options(process.argv.slice(2))
const report = new Report(options.has('json'))
const [rows, seconds] = [options.number('rows', 1_000_000), options.number('seconds', 5)]
const rooms = 1000
const writesPerSecond = 1000
const writers = 16

const quantile = (values: number[], q: number): number =>
  values.sort((a, b) => a - b)[Math.floor(q * (values.length - 1))]

const schema = `create table owner (id int primary key, name text);
  insert into owner select i, 'owner ' || i from generate_series(0, 999) i;
  create table item (id int primary key, owner int, kind int, score int);
  insert into item select i, i % 1000, i % 10, i from generate_series(1, ${rows}) i;
  analyze`
/** Row 7 is in each result. Only the last query has an index for its condition. */
const queries = {
  filter: 'select id, score from item where owner = 7 and id % 7 = 0 order by id',
  'top 10': 'select id, score from item order by score desc limit 10',
  'key join': `select i.id, i.score, o.name from item i join owner o on o.id = i.owner where i.score > ${rows - 20} order by i.id`,
  aggregate: 'select kind, count(*), sum(score) from item group by kind order by kind',
  'indexed filter': 'select id, score from item where id < 20 order by id',
}
const change = 'update item set score = $1 where id = 7'

/** Returns the median time from the start of the UPDATE to the new result, and the last result. */
async function timeChanges(runs: number, write: (score: number) => Promise<unknown>, next: () => Promise<unknown[]>) {
  const times: number[] = []
  let result: unknown[] = []
  for (let run = runs; run > 0; run--) {
    const began = performance.now()
    const delivered = next().then((found) => {
      times.push(performance.now() - began)
      result = found
    })
    await Promise.all([delivered, write(rows + run)])
    await sleep(2)
  }
  return { ms: quantile(times, 0.5), result }
}

async function oneChange(): Promise<void> {
  await using db = await open(':memory:')
  const peer = await PGlite.create({ extensions: { live } })
  await db.script(schema)
  await peer.exec(schema)
  for (const [row, text] of Object.entries(queries)) {
    await using query = db.live(text)
    await query.next()
    const ours = await timeChanges(
      200,
      (score) => db.query(change, [score]),
      async () => (await query.next()).value.rows,
    )
    let deliver = (_: unknown[]): void => {}
    const subscription = await peer.live.query(text, [], (result) => deliver(result.rows))
    const theirs = await timeChanges(
      row === 'indexed filter' ? 200 : 7,
      (score) => peer.query(change, [score]),
      () => new Promise((resolve) => (deliver = resolve)),
    )
    await subscription.unsubscribe()
    assert.deepEqual(ours.result, theirs.result)
    report.row({
      bench: 'live',
      row,
      ours: ours.ms,
      peer: theirs.ms,
      peerName: 'PGlite',
      unit: 'ms',
      higherIsBetter: false,
    })
  }
  await peer.close()
}

/** Writes messages to rooms in turn, and times each until its room's subscriber has it or a later one. */
class Chat {
  readonly delays: number[] = []
  readonly #db: Client
  /** By room: the ids and start times of the messages that have not been delivered. */
  readonly #pending = Array.from({ length: rooms }, () => new Map<number, number>())
  #isWatched = false
  #nextId = 0

  constructor(db: Client) {
    this.#db = db
  }

  write(began = performance.now()): Promise<unknown> {
    const id = this.#nextId++
    const room = (id * 7) % rooms
    if (this.#isWatched) this.#pending[room].set(id, began)
    return this.#db.query('insert into message values ($1, $2, $3)', [id, room, `message ${id}`])
  }

  async subscribe(): Promise<AsyncDisposable> {
    const text = 'select id, body from message where room = $1 order by id desc limit 20'
    const subscriptions = this.#pending.map((_, room) => this.#db.live(text, [room]))
    await Promise.all(subscriptions.map((subscription) => subscription.next()))
    const readers = subscriptions.map(async (subscription, room) => {
      for await (const { rows: newest } of subscription)
        for (const [id, began] of this.#pending[room]) {
          if (id > newest[0].id) continue
          this.delays.push(performance.now() - began)
          this.#pending[room].delete(id)
        }
    })
    this.#isWatched = true
    return {
      [Symbol.asyncDispose]: async () => {
        await this.delivered()
        this.#isWatched = false
        await Promise.all([...subscriptions.map((subscription) => subscription.close()), ...readers])
      },
    }
  }

  async delivered(): Promise<void> {
    for (let waited = 0; this.#pending.some(({ size }) => size > 0); waited++) {
      assert.ok(waited < 1000, 'a message was not delivered')
      await sleep(10)
    }
  }

  /** An open loop: a write that starts late is timed from when it was due. */
  async writeAtRate(duration: number): Promise<void> {
    const [began, writes] = [performance.now(), [] as Promise<unknown>[]]
    while (writes.length < duration * writesPerSecond) {
      const due = began + (writes.length * 1000) / writesPerSecond
      if (due > performance.now()) await sleep(1)
      else writes.push(this.write(due))
    }
    await Promise.all(writes)
    await this.delivered()
  }

  /** Returns the writes per second of clients that never pause. */
  async saturate(duration: number): Promise<number> {
    const [began, first] = [performance.now(), this.#nextId]
    const writer = async (): Promise<void> => {
      while (performance.now() < began + duration * 1000) await this.write()
    }
    await Promise.all(Array.from({ length: writers }, writer))
    return ((this.#nextId - first) * 1000) / (performance.now() - began)
  }
}

async function fanOut(name: string, target: string): Promise<void> {
  await using db = await open(target, { maxSessions: writers })
  await db.script('create table message (id int primary key, room int, body text); create index on message (room, id)')
  const chat = new Chat(db)
  await chat.saturate(1)
  {
    await using _ = await chat.subscribe()
    await chat.writeAtRate(1)
    chat.delays.length = 0
    await chat.writeAtRate(seconds)
    const row = { bench: 'live', row: `${name}: p99 of delivery`, peer: 100, peerName: 'target', unit: 'ms' }
    report.row({ ...row, ours: quantile(chat.delays, 0.99), higherIsBetter: false })
  }
  const [alone, watched]: number[][] = [[], []]
  chat.delays.length = 0
  for (let round = 0; round < 3; round++) {
    alone.push(await chat.saturate(seconds / 3))
    await using _ = await chat.subscribe()
    watched.push(await chat.saturate(seconds / 3))
  }
  const row = { bench: 'live', row: `${name}: peak writes`, peerName: 'no subscriptions', unit: '/s' }
  report.row({ ...row, ours: quantile(watched, 0.5), peer: quantile(alone, 0.5), higherIsBetter: true })
  report.note(`at that peak, the p99 of delivery is ${Math.round(quantile(chat.delays, 0.99))} ms`)
}

const runs = (part: string): boolean => (options.text('only') ?? part) === part
// The embedded database shares this heap, so it runs before the parts that fill it.
if (runs('fan-out')) {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-live-'))
  const port = options.number('port', 21_432)
  try {
    await fanOut('embedded', join(directory, 'embedded'))
    const server = await startLattice(join(import.meta.dirname, '..'), join(directory, 'server'), port)
    await fanOut('server', `postgres://lattice@127.0.0.1:${port}/lattice`).finally(server.stop)
  } finally {
    rmSync(directory, { recursive: true })
  }
}
if (runs('users')) await manyUsers(report, options)
if (runs('change')) await oneChange()
