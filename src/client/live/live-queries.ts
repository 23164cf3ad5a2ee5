/** A client's live queries. Equal ones share a subscription, and all identities share a session. */
import { isIdentitySetting } from '../../base/identity-settings.ts'
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import type { LiveOptions, LiveQuery } from '../client.ts'
import type { Channel } from '../connection/channel.ts'
import { closed } from '../connection/pool.ts'
import { checkOptions } from '../options.ts'
import { SessionSettings } from '../session/session-settings.ts'
import { formatValue } from '../values/values.ts'
import { type Consumer, LiveResults, type LiveSource, type RowMapper } from './live-query.ts'
import { dependsOnType, LiveSession } from './live-session.ts'
import { type SettingList, SharedSubscription } from './shared-subscription.ts'

export interface LiveStatement {
  readonly text: string
  readonly values: readonly unknown[]
  readonly map?: RowMapper<unknown>
}

type Settings = ReadonlyMap<string, string>
type Connect = (settings: SessionSettings) => Promise<Channel>

/** text, bytea, float8 and jsonb: together they show every way in which a value may be sent. */
const sampleTypes = [25, 17, 701, 3802]

export class LiveQueries {
  readonly #io: Io
  readonly #connect: Connect
  readonly #probes: boolean
  /** By statement, parameters and settings. */
  readonly #subscriptions = new Map<unknown, SharedSubscription>()
  /** By the settings that no identity can hold. */
  readonly #sessions = new Map<string, LiveSession>()
  readonly #sessionOf = new WeakMap<SharedSubscription, LiveSession>()
  readonly #ending = new Set<Promise<void>>()
  #isClosed = false

  /** @param probes whether the node can fall silent while this process runs */
  constructor(io: Io, connect: Connect, probes: boolean) {
    this.#io = io
    this.#connect = connect
    this.#probes = probes
  }

  open(statement: LiveStatement, inherited: Settings, options: LiveOptions = {}): LiveQuery<unknown> {
    checkOptions(options, ['signal', 'role', 'settings', 'onStale'], 'live')
    if (options.onStale !== undefined && typeof options.onStale !== 'function')
      throw new DbError('invalid_parameter_value', 'the option "onStale" must be a function')
    return new LiveResults(this.#sourceOf(statement, settingsOf(inherited, options)), options, statement.map)
  }

  #sourceOf({ text, values }: LiveStatement, settings: SettingList): LiveSource {
    let leave: (() => Promise<void>) | undefined
    const start = (consumer: Consumer): void => {
      if (this.#isClosed) consumer.fail(closed())
      else leave = this.#join({ text, values }, settings, consumer)
    }
    return { start, stop: async () => leave?.() }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const consumers = [...this.#subscriptions.values()].flatMap(({ consumers }) => [...consumers.keys()])
    await Promise.all([...consumers.map((consumer) => consumer.close()), ...this.#ending])
  }

  /** Returns the function that removes the consumer. */
  #join({ text, values }: LiveStatement, settings: SettingList, consumer: Consumer): () => Promise<void> {
    const key = keyOf(text, values, settings)
    const known = this.#subscriptions.get(key)
    const { identity = [], session = [] } = Object.groupBy(settings, ([name]) =>
      isIdentitySetting(name) ? 'identity' : 'session',
    )
    const subscription = known ?? new SharedSubscription(text, values, identity.slice())
    this.#subscriptions.set(key, subscription)
    subscription.consumers.set(consumer, 'new')
    if (known === undefined) this.#place(subscription, session)
    else this.#sessionOf.get(known)!.sync(known)
    return async () => {
      subscription.consumers.delete(consumer)
      if (subscription.consumers.size > 0) return
      this.#subscriptions.delete(key)
      await this.#sessionOf.get(subscription)!.remove(subscription)
    }
  }

  #place(subscription: SharedSubscription, settings: SettingList): void {
    const key = JSON.stringify(settings)
    if (this.#sessions.get(key)?.isOpen) this.#sessions.get(key)!.add(subscription)
    else this.#openSession(key, settings, subscription)
    this.#sessionOf.set(subscription, this.#sessions.get(key)!)
  }

  #openSession(key: string, settings: SettingList, first: SharedSubscription): void {
    const connect = (): Promise<Channel> => this.#connect(new SessionSettings(new Map(settings)))
    const session = new LiveSession({ io: this.#io, connect, probes: this.#probes }, first)
    const release = this.#io.guest?.hold()
    this.#sessions.set(key, session)
    this.#ending.add(session.ended)
    void session.ended.then(() => {
      release?.()
      this.#ending.delete(session.ended)
      if (this.#sessions.get(key) === session) this.#sessions.delete(key)
    })
  }
}

/** Returns the settings by lower-case name, sorted. */
export function settingsOf(inherited: Settings, { role, settings = {} }: LiveOptions): SettingList {
  const invalid = (message: string, hint: string): DbError => new DbError('invalid_parameter_value', message, { hint })
  if (typeof settings !== 'object' || settings === null || Symbol.iterator in settings)
    throw invalid('the option "settings" must be a plain object', "Write it as { 'app.user_id': '7' }.")
  // A role that was reset reads back as NULL.
  const all = new Map(
    [...inherited].filter(([, value]) => value !== null).map(([name, value]) => [name.toLowerCase(), value]),
  )
  for (const [name, value] of Object.entries(settings)) {
    if (/^(role|session_authorization)$/i.test(name))
      throw invalid(`the option "settings" cannot set "${name}"`, 'Use the option "role".')
    if (!['string', 'number', 'boolean'].includes(typeof value))
      throw invalid(`the setting "${name}" has no usable value`, 'Pass a string, a number or a boolean.')
    all.set(name.toLowerCase(), String(value))
  }
  // SET ROLE takes 'none' for the login role, which may be a superuser.
  if (role !== undefined && (typeof role !== 'string' || role === '' || role === 'none'))
    throw invalid('the option "role" must name a role', "Omit it to use the client's role.")
  if (role !== undefined) all.set('role', role)
  return [...all].sort(([a], [b]) => (a < b ? -1 : 1))
}

/** A query with a parameter that some type rejects gets a key of its own. */
function keyOf(text: string, values: readonly unknown[], settings: SettingList): unknown {
  try {
    const forms = values.map((value) =>
      (dependsOnType(value) ? sampleTypes : [0]).map((type) => formatValue(value, type)),
    )
    return JSON.stringify([text, forms, settings])
  } catch {
    return Symbol()
  }
}
