/**
 * Generated histories of devices with several tabs, against two server processes. The oracle is the database: each device ends
 * with its user's query, and each stored mutation has one effect or a refusal. Every render and write is checked on the way.
 */
import assert from 'node:assert/strict'
import { setTimeout as turn } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { type Client, DbError } from '../../../src/client/index.ts'
import { createOfflineClient } from '../../../src/client/offline/offline-client.ts'
import { holdsWithin } from '../../wait.ts'
import { type Desk, deskEdits, deskHandler, deskSchema, type Ticket } from './desk.ts'
import { MemoryDevice, quotaExceeded } from './memory-storage.ts'

const weights = {
  mark: 12,
  create: 3,
  remove: 1,
  badMark: 1,
  network: 5,
  reconnect: 4,
  crash: 3,
  deliverLate: 2,
  login: 2,
  access: 2,
  edit: 2,
  migrate: 1,
  deploy: 1,
  loseCommit: 2,
  expire: 1,
  fillStorage: 1,
  evict: 1,
  signOut: 1,
}

export interface Step {
  readonly kind: keyof typeof weights
  readonly tab: number
  readonly choice: number
  /** The turns of the event loop before the next step. */
  readonly pause: number
}

const kinds = Object.entries(weights).flatMap(([kind, weight]) =>
  Array<Step['kind']>(weight).fill(kind as Step['kind']),
)
const below = (count: number) => fc.noBias(fc.nat(count - 1))
export const histories: fc.Arbitrary<Step[]> = fc.array(
  fc.record({ kind: below(kinds.length).map((i) => kinds[i]), tab: below(4), choice: below(60), pause: below(8) }),
  { maxLength: 60, size: 'max' },
)

export const template = `${deskSchema};
  insert into membership values ('ada', 1), ('ada', 2), ('bob', 1), ('bob', 2);
  insert into ticket (id, owner, team) select owner || n, owner, 1 + n % 2 from generate_series(1, 6) n, (values ('ada'), ('bob')) o (owner)`

const networks = ['up', 'up', 'down', 'loses responses', 'cuts streams', 'delays requests'] as const

class Device extends MemoryDevice {
  readonly user: string
  login: string | undefined
  network: (typeof networks)[number] = 'up'
  isFull = false
  /** Its edits since the last sign-out or eviction. */
  edits: Edit[] = []
  needsEvictionNotice = false

  constructor(user: string) {
    super()
    this.login = this.user = user
  }
}

interface Edit {
  readonly token: string
  readonly ticket: string
  readonly tab: Tab
  /** 'unknown' until `mutate` settles, and after the device has lost its queue. */
  fate: 'stored' | 'rejected' | 'unknown'
}

interface Tab {
  readonly device: Device
  readonly life: AbortController
  readonly client: ReturnType<typeof createOfflineClient<Desk>>
}

export const queries = [
  ['tickets', undefined],
  ['team', 2],
] as const
const rowsOf = ({ client }: Tab, [name, args]: (typeof queries)[number]) => client.query(name, args as never)

/** Counts of what the histories have reached. */
export const reached: Record<string, number> = {}
const reach = (what: string): number => (reached[what] = (reached[what] ?? 0) + 1)

class History {
  readonly #db: Client
  readonly #served: Client
  readonly #handlers: Desk[]
  readonly #tabs: Tab[]
  readonly #edits: Edit[] = []
  readonly #late: (() => Promise<unknown>)[] = []
  readonly #work: Promise<unknown>[] = []
  readonly #violations: string[] = []
  #commitsToLose = 0
  #requests = 0

  constructor(db: Client, served: Client) {
    this.#db = db
    const transaction: Client['transaction'] = async (body, options) => {
      const result = await served.transaction(body, options)
      if (result !== true || this.#commitsToLose === 0) return result
      this.#commitsToLose--
      reach('lost commits')
      throw new DbError('statement_completion_unknown', 'the connection was lost')
    }
    this.#served = { transaction, live: served.live.bind(served) } as Client
    this.#handlers = [deskHandler(this.#served), deskHandler(this.#served)]
    const devices = ['ada', 'ada', 'bob'].map((user) => new Device(user))
    for (const device of devices)
      device.onWrite = (_, entries) => {
        if (device.isFull) quotaExceeded()
        for (const rows of entries.values()) if (Array.isArray(rows)) this.#checkOwner(device, rows)
      }
    this.#tabs = [devices[0], ...devices].map((device) => this.#open(device))
  }

  #open(device: Device): Tab {
    const life = new AbortController()
    const client = createOfflineClient<Desk>('http://localhost/live', {
      user: device.user,
      optimistic: deskEdits(device.user),
      storage: (name) => device.open(name, life.signal),
      fetch: (url, init) => this.#send(device, url, { ...init, signal: AbortSignal.any([init.signal!, life.signal]) }),
    })
    const tab = { device, life, client }
    for (const query of queries)
      rowsOf(tab, query).subscribe(({ rows }) => life.signal.aborted || this.#checkRender(tab, rows))
    return tab
  }

  async #send({ network, login }: Device, url: string, init: RequestInit): Promise<Response> {
    init.signal!.throwIfAborted()
    const headers = { ...init.headers, ...(login && { 'x-user': login }) }
    const deliver = (signal: AbortSignal | null): Promise<Response> =>
      this.#handlers[this.#requests++ % 2](new Request(url, { ...init, headers, signal }))
    const unheard = async (): Promise<unknown> => (await deliver(null)).body?.cancel()
    if (network === 'delays requests') this.#late.push(unheard)
    if (network === 'loses responses') await unheard().then(() => reach('lost responses'))
    if (network !== 'up' && network !== 'cuts streams') throw new TypeError('the network has failed')
    const response = await deliver(init.signal!)
    if (network === 'up' || !response.ok) return response
    const reader = response.body!.getReader()
    const { value } = await reader.read()
    await reader.cancel()
    return new Response(value, response)
  }

  #checkOwner({ user }: Device, rows: readonly Ticket[]): void {
    for (const { id, owner } of rows)
      if (owner !== user) this.#violations.push(`leak: ${user} holds ${owner}'s row ${id}`)
  }

  #checkRender(tab: Tab, rows: readonly Ticket[]): void {
    this.#checkOwner(tab.device, rows)
    const refused = tab.client.device.get().refusals.map(({ args }) => args.token)
    if (new Set(rows.map(({ id }) => id)).size < rows.length) this.#violations.push('doubled: a row shows twice')
    for (const { id, marks } of rows) {
      const tokens = marks.split(' ')
      if (new Set(tokens).size < tokens.length) this.#violations.push(`doubled: ${id} shows ${marks}`)
      for (const { token, ticket, tab: maker, fate } of tab.device.edits)
        if (maker === tab && fate === 'stored' && ticket === id && tokens.includes(token) === refused.includes(token))
          this.#violations.push(`flicker: ${id} shows "${marks}" after ${token}, and the refusals are [${refused}]`)
    }
  }

  #mutate(tab: Tab, name: 'mark' | 'create' | 'remove', id: string, team: number, prefix = 't'): void {
    const edit: Edit = { token: prefix + this.#edits.length, ticket: name === 'mark' ? id : '', tab, fate: 'unknown' }
    const { edits } = tab.device
    edits.push(edit)
    this.#edits.push(edit)
    const stored = tab.client.mutate(name, { id, team, token: edit.token } as never).then(
      () => (edit.fate = edits === tab.device.edits ? 'stored' : 'unknown'),
      ({ code }) => (edit.fate = code === 'storage_full' ? 'rejected' : 'unknown'),
    )
    this.#work.push(stored)
  }

  #forget(device: Device): void {
    for (const edit of device.edits) if (edit.fate === 'stored') edit.fate = 'unknown'
    device.edits = []
  }

  #restart(index: number): void {
    const { life, client, device } = this.#tabs[index]
    life.abort()
    this.#work.push(client.close())
    this.#tabs[index] = this.#open(device)
  }

  #deploy(index: number, canRemove = true): void {
    this.#work.push(this.#handlers[index].close())
    this.#handlers[index] = deskHandler(this.#served, { canRemove })
  }

  async step({ kind, tab: index, choice }: Step): Promise<unknown> {
    const [db, tab] = [this.#db, this.#tabs[index]]
    const { device, client } = tab
    const { rows } = rowsOf(tab, queries[0]).get()
    const [id, team] = [rows[choice % rows.length]?.id ?? `${device.user}1`, 1 + (choice % 2)]
    switch (kind) {
      case 'mark':
      case 'remove':
        return this.#mutate(tab, kind, id, team)
      case 'badMark':
        return this.#mutate(tab, 'mark', id, team, 'bad')
      case 'create':
        return this.#mutate(tab, kind, `new${this.#edits.length}`, choice % 10 === 0 ? 3 : team)
      case 'network':
        device.network = networks[choice % networks.length]
        return client.reconnect()
      case 'reconnect':
        device.network = 'up'
        device.isFull = false
        return client.reconnect()
      case 'crash':
        return this.#restart(index)
      case 'deliverLate':
        return this.#work.push(...this.#late.splice(choice % this.#late.length, 2).map((deliver) => deliver()))
      case 'login':
        device.login = [device.user, 'ada', 'bob', undefined][choice % 4]
        return client.reconnect()
      case 'access':
        return choice % 3 === 0
          ? db.sql`insert into membership values (${device.user}, ${team}) on conflict do nothing`
          : choice % 5 === 0
            ? db.query(choice < 30 ? 'revoke select on ticket from agent' : 'grant select on ticket to agent')
            : db.sql`delete from membership where agent = ${device.user} and team = ${team}`
      case 'edit':
        return db.sql`update ticket set owner = ${choice < 30 ? 'ada' : 'bob'}, team = ${team} where id = ${id}`
      case 'migrate':
        return db.query(
          [
            "alter table ticket add column if not exists note text default 'none'",
            'alter table ticket drop column if exists note',
            `alter table ticket alter column marks type ${choice < 30 ? 'varchar(5000)' : 'text'}`,
          ][choice % 3],
        )
      case 'deploy':
        return this.#deploy(choice % 2, choice < 40)
      case 'loseCommit':
        return this.#commitsToLose++
      case 'expire':
        // No request is delayed for months.
        this.#late.length = 0
        await Promise.all([...this.#work, ...this.#handlers.map((handler) => handler.close())])
        await db
          .query("update lattice_offline.device_records set seen_at = seen_at - interval '1 year'")
          .catch(() => {})
        return [0, 1].map((i) => this.#deploy(i))
      case 'fillStorage':
        return (device.isFull = true)
      case 'evict':
        if (choice >= 30 || device.isFull) return
        device.needsEvictionNotice ||= device.edits.some(({ fate }) => fate === 'stored')
        this.#forget(device)
        return device.evict()
      case 'signOut':
        if (
          !(await client.signOut({ discard: choice < 20 }).then(
            () => true,
            () => false,
          ))
        )
          return
        reach('sign-outs')
        for (const values of device.stores.values()) assert.doesNotMatch(JSON.stringify([...values]), /owner|token/)
        this.#forget(device)
        device.needsEvictionNotice = false
        for (const [i, other] of this.#tabs.entries()) if (other.device === device) this.#restart(i)
    }
  }

  /** Ends all faults, and compares the devices with the database. */
  async finish(patienceMs: number): Promise<void> {
    this.#commitsToLose = 0
    await this.#db.query('grant select on ticket to agent')
    for (const { device } of this.#tabs) Object.assign(device, { network: 'up', isFull: false, login: device.user })
    await Promise.all([...this.#work, ...this.#late.splice(0).map((deliver) => deliver())])
    for (const [i, { client }] of this.#tabs.entries())
      if (client.device.get().connection === 'closed') this.#restart(i)
      else client.reconnect()
    let difference = ''
    const agrees = async (): Promise<boolean> => {
      for (const tab of this.#tabs) {
        const { user } = tab.device
        const all = await this.#db.transaction(async (tx) => {
          await tx.sql`select set_config('app.user', ${user}, true), set_config('role', 'agent', true)`
          return [
            await tx.sql`select * from ticket order by id`,
            await tx.sql`select * from ticket where team = 2 order by marks, id`,
          ]
        })
        const [states, status] = [queries.map((query) => rowsOf(tab, query).get()), tab.client.device.get()]
        difference = JSON.stringify({ user, states, status, all })
        if (
          status.pending > 0 ||
          states.some(({ status, rows }, i) => status !== 'live' || !isDeepStrictEqual(rows, all[i]))
        )
          return false
      }
      return true
    }
    const hasConverged = await holdsWithin(patienceMs, () => this.#violations.length > 0 || agrees())
    assert.deepEqual(this.#violations.slice(0, 1), [], this.#violations[0])
    assert.ok(hasConverged, `diverged: ${difference}`)
    const effects = await this.#db.sql`select token, agent, seq from effect order by seq`
    const lastOfTab = new Map<Tab, number>()
    for (const { token, tab, fate } of this.#edits) {
      const own = effects.filter((effect) => effect.token === token)
      const { client } = this.#tabs.find(({ device }) => device === tab.device)!
      const refusal = client.device.get().refusals.find(({ args }) => args.token === token)
      reach(refusal?.code ?? (own.length > 0 ? 'applied' : fate))
      assert.ok(own.length <= 1, `doubled: ${token} ran ${own.length} times`)
      assert.ok(own.length === 0 || own[0].agent === tab.device.user, `${token} ran as another user`)
      if (refusal?.code !== 'outcome_unknown')
        assert.ok(!refusal || own.length === 0, `${token} was refused and applied`)
      if (fate === 'stored') assert.ok(refusal || own.length === 1, `lost: ${token} has no effect and no refusal`)
      if (fate === 'rejected') assert.equal(own.length, 0, `${token} was rejected and applied`)
      if (fate !== 'stored' || own.length === 0) continue
      assert.ok(own[0].seq > (lastOfTab.get(tab) ?? 0), `${token} ran out of order`)
      lastOfTab.set(tab, own[0].seq)
    }
    for (const { device, client } of this.#tabs)
      if (device.needsEvictionNotice) assert.equal(client.device.get().error?.code, 'storage_evicted')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#tabs.map(({ client }) => client.close()), ...this.#handlers.map((one) => one.close())])
    await Promise.allSettled(this.#work)
  }
}

/** @param wrap stands between the handlers and the database, to plant a bug */
export async function runHistory(
  origin: Client,
  steps: readonly Step[],
  wrap = (db: Client): Client => db,
): Promise<void> {
  await using db = await origin.fork()
  await using history = new History(db, wrap(db))
  for (const step of steps) {
    await history.step(step)
    for (let i = 0; i < step.pause; i++) await turn()
  }
  await history.finish(Number(process.env.PATIENCE ?? 60_000))
}
