/** The session of one HTTP request: a client of PostgreSQL's protocol, connected to the node's server in memory. */
import { DbError, microtask } from '../../../base/index.ts'
import type { MemoryAccount } from '../../../base/memory-account.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { Socket } from '../../../io/index.ts'
import * as wire from '../../pg/index.ts'

/** Limit: the results of one request, as the protocol's messages. */
const maxResultBytes = 32 * 1024 * 1024
/** Estimate: a body or a result is held as bytes, as values and as JSON. */
const copies = 4

export interface Query {
  readonly text: string
  readonly values: readonly (string | null)[]
}

/** The names are those of node-postgres. */
interface Field {
  readonly name: string
  readonly tableID: number
  readonly columnID: number
  readonly dataTypeID: number
  readonly dataTypeSize: number
  readonly dataTypeModifier: number
  readonly format: 'text'
}

export interface Result {
  readonly fields: readonly Field[]
  readonly rows: readonly (readonly (string | null)[])[]
  readonly tag: string
}

/** An ErrorResponse. Its SQLSTATE may be the application's own. */
export class Reported extends Error {
  readonly report: ReturnType<typeof wire.readReport>

  constructor(report: Reported['report']) {
    super(report.error.message)
    this.report = report
  }
}

const outOfMemory = (): DbError =>
  new DbError('out_of_memory', 'the node is holding too many large HTTP requests and results', {
    hint: 'Try again, or use a WebSocket, which streams results.',
  })

const { backend, frontend } = wire

export class RequestSession {
  /** The server's end. */
  readonly socket: Socket
  readonly #frames = new wire.FrameReader()
  readonly #body = new wire.BodyReader()
  readonly #memory: MemoryAccount
  #charged = 0
  #received = 0
  #toServer = (_: Uint8Array): void => {}
  readonly #onClose: ((error: undefined) => void)[] = []
  #current = { fields: [] as Field[], rows: [] as (string | null)[][] }
  #results: Result[] = []
  /** Settles after this many results, or with 0 at ReadyForQuery. */
  #waiter: { readonly count: number; resolve(results: Result[]): void; reject(error: unknown): void } | undefined
  #failure: unknown

  constructor(remoteAddress: string, memory: MemoryAccount) {
    this.#memory = memory
    this.#frames.typed()
    this.#frames.limit = 2 * maxResultBytes
    const lost = (): void => this.#fail(new DbError('connection_failure', 'the node has closed the session'))
    this.socket = {
      remoteAddress,
      write: (bytes) => {
        this.#receive(bytes)
        return true
      },
      onData: (handler) => {
        this.#toServer = handler
      },
      onClose: (handler) => void this.#onClose.push(handler),
      onDrain() {},
      pause() {},
      resume() {},
      end: lost,
      destroy: lost,
    }
  }

  async login(parameters: ReadonlyMap<string, string>, password: string): Promise<void> {
    await this.#send(0, (out) => {
      wire.writeStartup(out, parameters)
      wire.writePassword(out, password)
    })
  }

  /** Runs the queries in one transaction, which commits only once all their results are here. */
  async run(queries: readonly Query[], begin?: string): Promise<Result[]> {
    const statement = (text: string): Query[] => (begin === undefined ? [] : [{ text, values: [] }])
    const all = [...statement(begin!), ...queries]
    const results = await this.#send(all.length, (out) => {
      for (const query of all) writeQuery(out, query)
      wire.writeBare(out, frontend.flush)
    })
    await this.#send(0, (out) => {
      for (const query of statement('COMMIT')) writeQuery(out, query)
      wire.writeBare(out, frontend.sync)
    })
    return results.slice(all.length - queries.length)
  }

  /** Counts memory until `close`. Throws out_of_memory. */
  charge(bytes: number): void {
    this.#charged += copies * bytes
    this.#memory.charge(copies * bytes)
    if (this.#memory.isExhausted) throw outOfMemory()
  }

  /** Cancels the running statement, and rolls back. */
  close(): void {
    this.#fail(new DbError('query_canceled', 'the client has closed the request'))
    this.#memory.release(this.#charged)
    this.#charged = 0
  }

  #send(count: number, write: (out: ByteWriter) => void): Promise<Result[]> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      const out = new ByteWriter(1024)
      write(out)
      this.#waiter = { count, resolve, reject }
      this.#results = []
      this.#toServer(out.copy())
    })
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined) return
    this.#failure = error
    this.#waiter?.reject(error)
    // The server may be in the middle of writing.
    microtask(() => {
      for (const handler of this.#onClose) handler(undefined)
    })
  }

  #receive(bytes: Uint8Array): void {
    if (this.#failure !== undefined) return
    try {
      this.#received += bytes.length
      if (this.#received > maxResultBytes && this.#waiter?.count !== 0)
        throw new DbError('program_limit_exceeded', `the result exceeds ${maxResultBytes / 2 ** 20} MiB`, {
          hint: 'Select fewer rows, or use a WebSocket.',
        })
      // After the commit has been sent, nothing but its outcome may fail the request.
      if (this.#waiter?.count !== 0) this.charge(bytes.length)
      this.#frames.feed(bytes)
      while (this.#frames.next()) this.#take()
    } catch (error) {
      this.#fail(error)
    }
  }

  #take(): void {
    const body = this.#body
    body.open(this.#frames)
    switch (this.#frames.type) {
      case backend.error:
        throw new Reported(wire.readReport(body))
      case backend.copyIn:
      case backend.copyOut:
        throw new DbError('feature_not_supported', 'COPY cannot run over HTTP', { hint: 'Use a WebSocket.' })
      case backend.rowDescription:
        this.#current.fields = Array.from({ length: body.u16() }, () => readField(body))
        return
      case backend.dataRow:
        this.#current.rows.push(Array.from({ length: body.u16() }, () => readValue(body)))
        return
      case backend.commandComplete:
      case backend.emptyQuery:
        this.#results.push({ ...this.#current, tag: body.left > 0 ? body.cstring() : '' })
        this.#current = { fields: [], rows: [] }
        if (this.#results.length === this.#waiter?.count) this.#waiter.resolve(this.#results)
        return
      case backend.readyForQuery:
        this.#waiter?.resolve([])
    }
  }
}

function writeQuery(out: ByteWriter, { text, values }: Query): void {
  wire.writeParse(out, '', text, [])
  wire.writeBind(out, '', '', values, [])
  wire.writeDescribe(out, 'P', '')
  wire.writeExecute(out, '', 0)
}

function readField(body: wire.BodyReader): Field {
  const [name, tableID, columnID, dataTypeID] = [body.cstring(), body.u32(), body.i16(), body.u32()]
  const [dataTypeSize, dataTypeModifier] = [body.i16(), body.i32(), body.i16()]
  return { name, tableID, columnID, dataTypeID, dataTypeSize, dataTypeModifier, format: 'text' }
}

function readValue(body: wire.BodyReader): string | null {
  const length = body.i32()
  return length < 0 ? null : body.buffer.toString('utf8', body.skip(length), body.at)
}
