/** Applies the queued mutations of devices: each once and in order, in its own transaction, as its user. */
import { MemoryAccount } from '../../base/memory-account.ts'
import { monotonicMs, realTimers } from '../../io/node/real-timers.ts'
import { waitAtMost } from '../../io/timers.ts'
import type { Client, Transaction } from '../client.ts'
import { settingsOf } from '../live/live-queries.ts'
import type { ChannelTransaction } from '../session/transaction.ts'
import { Turns } from '../session/turns.ts'
import type { LiveUser } from './definitions.ts'
import {
  type Acknowledgement,
  type DeviceReport,
  diverged,
  type RefusalReason,
  type SentMutation,
} from './device-protocol.ts'
import { type DeviceRecord, DeviceTable } from './device-table.ts'
import { type Mutation, type MutationOptions, MutationRefused, reasonOf } from './mutations.ts'
import { decode } from './protocol.ts'
import { Refused } from './stream-request.ts'

/** Limit: the requests that wait for their turn. Further ones get 503, and their devices retry. */
const maxWaitingBytes = 64 * 1024 * 1024
/** Estimate: the memory of a waiting request, apart from its body. */
const requestBytes = 8 * 1024
/** Deadline: for a mutation's body, which would otherwise block its queue and a session for good. */
const mutationMs = 30_000
/** Deadline: for a lock. The mutation then stays queued, and frees its session. */
const lockMs = 10_000
/** Limit: a refusal's message. */
const maxMessageLength = 1000
/** Deadline: between two deletions of expired records. */
const expiryIntervalMs = 3600_000

export interface RunnerOptions<User> {
  readonly mutations: Record<string, Mutation<never, User>>
  readonly maxConcurrentMutations: number
  readonly deviceExpiryDays: number
  readonly onError: (error: unknown) => void
}

const later = (): Refused => new Refused(503, 'the server cannot apply mutations now')

export class MutationRunner<User extends LiveUser> {
  readonly #db: Client
  readonly #options: RunnerOptions<User>
  readonly #table: DeviceTable
  /** Leaves the client's other sessions to the application. */
  readonly #turns: Turns
  readonly #waiting = new MemoryAccount(maxWaitingBytes)
  readonly #running = new Set<Promise<unknown>>()
  #nextExpiryMs = 0

  constructor(db: Client, options: RunnerOptions<User>) {
    this.#db = db
    this.#options = options
    this.#table = new DeviceTable(db)
    this.#turns = new Turns(options.maxConcurrentMutations)
  }

  /**
   * Decides all the request's mutations, or throws.
   * @param isWanted false once the request or its login has ended
   */
  async run(user: User, device: DeviceReport, bodyBytes: number, isWanted: () => boolean): Promise<Acknowledgement> {
    // The body is held as bytes, as text and parsed.
    const bytes = requestBytes + 3 * bodyBytes
    if (this.#waiting.isExhausted) throw later()
    this.#waiting.charge(bytes)
    await this.#turns.take()
    try {
      return await this.#track(this.#decideAll(user, device, isWanted))
    } finally {
      this.#turns.pass()
      this.#waiting.release(bytes)
    }
  }

  /** Resolves when no transaction is running. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#running)
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#running.add(work)
    return work.finally(() => this.#running.delete(work))
  }

  async #decideAll(user: User, device: DeviceReport, isWanted: () => boolean): Promise<Acknowledgement> {
    if (!isWanted()) throw later()
    const { acknowledged, mutations } = device
    const settings = [['lock_timeout', String(lockMs)], ...settingsOf(new Map(), user)] as const
    let record = requireAgreement(await this.#table.report(device), device)
    this.#expireRecords()
    while (record.decided < acknowledged + mutations.length) {
      if (!isWanted()) throw later()
      const number = record.decided + 1
      const sent = mutations[number - acknowledged - 1]
      const outcome = await this.#attempt(user, settings, device, number, sent)
      if (typeof outcome === 'object') {
        const message = outcome.message.slice(0, maxMessageLength)
        await this.#table.refuse(device, sent.id, { ...outcome, message, number })
      }
      if (outcome === true) record = { ...record, decided: number }
      else record = requireAgreement(await this.#table.report(device), device)
      if (record.decided < number) throw later()
    }
    return { decided: record.decided, refusals: record.refusals.filter(({ number }) => number > acknowledged) }
  }

  /** Returns true if it has committed, and false if another request has decided it. Throws if it should stay queued. */
  async #attempt(
    user: User,
    settings: readonly (readonly [string, string])[],
    device: DeviceReport,
    number: number,
    { id, name, args }: SentMutation,
  ): Promise<boolean | RefusalReason> {
    const { mutations, onError } = this.#options
    if (!Object.hasOwn(mutations, name))
      return { code: 'unknown_mutation', message: `the server has no mutation "${name}"` }
    // The role comes last: it may lack the privilege to set the others.
    const ordered = settings.toSorted(([a], [b]) => Number(a === 'role') - Number(b === 'role'))
    const calls = ordered.map((_, i) => `pg_catalog.set_config($${2 * i + 1}, $${2 * i + 2}, true)`)
    // An earlier error comes from the handler's configuration or the database, and says nothing about the mutation.
    let hasBegun = false
    const definition: Mutation<never, User> & MutationOptions = mutations[name]
    const body = async (tx: Transaction): Promise<boolean> => {
      hasBegun = false
      if (!(await this.#table.advance(tx, device, number, id))) return false
      await tx.query(`select ${calls}`, ordered.flat())
      hasBegun = true
      await runBody(definition, tx, user, args)
      return true
    }
    try {
      return await this.#db.transaction(body, { isolation: definition.isolation })
    } catch (error) {
      const reason = hasBegun ? reasonOf(error) : undefined
      if (reason === undefined) throw error
      if (reason.code === 'failed' || (reason.sqlstate !== undefined && reason.code !== 'rejected')) onError(error)
      return reason
    }
  }

  #expireRecords(): void {
    if (monotonicMs() < this.#nextExpiryMs) return
    this.#nextExpiryMs = monotonicMs() + expiryIntervalMs
    this.#track(this.#table.expire(this.#options.deviceExpiryDays)).catch(this.#options.onError)
  }
}

/** A device sends a prefix of its queue, whose end never moves back. So the last decided mutation is acknowledged or among them. */
function requireAgreement(record: DeviceRecord, { acknowledged, mutations }: DeviceReport): DeviceRecord {
  const known = record.decided - acknowledged
  if (known === 0 || mutations[known - 1]?.id === record.lastMutation) return record
  throw new Refused(diverged.status, diverged.message)
}

async function runBody<User>(
  definition: Mutation<never, User> & MutationOptions,
  transaction: Transaction,
  user: User,
  args: string,
): Promise<void> {
  const tx = transaction as ChannelTransaction
  let [hasSearched, changedRows] = [false, 0]
  tx.onResult = ({ command, rowCount }) => {
    hasSearched ||= command === 'UPDATE' || command === 'DELETE'
    if (/^(INSERT|UPDATE|DELETE|MERGE)$/.test(command)) changedRows += rowCount
  }
  const [input] = decode<never[]>(args)
  if (input !== undefined && !('takesArgs' in definition))
    throw new MutationRefused('the mutation takes no arguments', 'invalid_arguments')
  const run = async (): Promise<true> => {
    await definition(tx, user, input)
    return true
  }
  if (!(await waitAtMost(realTimers, mutationMs, run())))
    throw new MutationRefused(`the mutation took longer than ${mutationMs / 1000} s`, 'failed')
  if (tx.hasEnded) throw new Error('a mutation must not commit or roll back its transaction')
  if (hasSearched && changedRows === 0 && !definition.mayChangeNothing)
    throw new MutationRefused('the row no longer exists, or the user may not change it', 'no_row_changed')
}
