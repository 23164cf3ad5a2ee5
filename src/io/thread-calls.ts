/**
 * Method calls between two threads, in both directions over one port. They arrive in order, and those of one turn share a
 * message. A `DbError` keeps its fields.
 *
 *   call   [id, method, …arguments], id 0 without a response        response   [-id, failed, value]
 */
import { asDbError, DbError, microtask } from '../base/index.ts'
import type { Port } from './threads.ts'

type Methods<T> = Record<keyof T, (...args: never[]) => unknown>
type Entry = [id: number, ...rest: unknown[]]

export class ThreadCalls<Remote extends Methods<Remote>> {
  readonly #port: Port
  readonly #pending = new Map<number, PromiseWithResolvers<never>>()
  #queue: Entry[] = []
  #lastId = 0
  #closed: DbError | undefined

  constructor(port: Port) {
    this.#port = port
  }

  /** An exception in a method without a response is a bug, and is not caught. */
  serve<Own extends Methods<Own>>(methods: Own): void {
    const run = ([, name, ...args]: Entry): unknown => methods[name as keyof Own](...(args as never[]))
    this.#port.onMessage((entries: Entry[]) => {
      if (this.#closed !== undefined) return
      for (const entry of entries) {
        if (entry[0] < 0) this.#settle(entry)
        else if (entry[0] === 0) run(entry)
        else this.#respond(entry, run)
      }
    })
  }

  tell<Name extends keyof Remote>(name: Name, ...args: Parameters<Remote[Name]>): void {
    this.#send([0, name, ...args])
  }

  call<Name extends keyof Remote>(
    name: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed)
    const response = Promise.withResolvers<never>()
    this.#pending.set(++this.#lastId, response)
    this.#send([this.#lastId, name, ...args])
    return response.promise
  }

  /** Fails the pending calls, and all later ones. */
  close(error: DbError): void {
    this.#closed = error
    for (const { reject } of this.#pending.values()) reject(error)
    this.#pending.clear()
  }

  #send(entry: Entry): void {
    if (this.#closed === undefined && this.#queue.push(entry) === 1) microtask(this.#flush)
  }

  readonly #flush = (): void => {
    const entries = this.#queue
    this.#queue = []
    this.#port.post(entries)
  }

  #respond(call: Entry, run: (call: Entry) => unknown): void {
    const succeed = (value: unknown): void => this.#send([-call[0], false, value])
    const fail = (thrown: unknown): void => {
      const error = asDbError(thrown)
      this.#send([-call[0], true, { ...error, message: error.message, sqlstate: error.sqlstate }])
    }
    try {
      const result = run(call)
      if (result instanceof Promise) result.then(succeed, fail)
      else succeed(result)
    } catch (error) {
      fail(error)
    }
  }

  #settle([id, failed, value]: Entry): void {
    const { resolve, reject } = this.#pending.get(-id)!
    this.#pending.delete(-id)
    if (failed) reject(new DbError((value as DbError).code, (value as DbError).message, value as DbError))
    else resolve(value as never)
  }
}
