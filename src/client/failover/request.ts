/** A driver's messages up to a Sync or Query, and the client's knowledge of how far the server got with them. */

import { ByteWriter } from '../../encoding/index.ts'
import type { StatementImage } from '../../sql/ports/session-image.ts'
import { binaryFormat, FrameReader, frontend } from '../../wire/index.ts'
import type { ResponseDigest } from './response-digest.ts'
import { bodyOf, writeFrame } from './server-link.ts'

/** Limit: the bytes of a transaction's requests that are kept for a replay. */
export const maxReplayBytes = 1024 * 1024

export interface RequestContents {
  /** Those that it binds or runs. Null for one that is not known, such as that of an earlier request's portal. */
  readonly statements: readonly (StatementImage | null)[]
  /** Its Parse messages. */
  readonly parsed: readonly (readonly [name: string, statement: StatementImage])[]
  /** It is one Query, or one Bind whose only Execute comes last and asks for all rows as text. */
  readonly isSingle: boolean
  readonly isSimple: boolean
}

/** Reads the statements out of a request's messages. */
class Summary {
  /** A string names a statement that an earlier request has prepared. */
  readonly statements: (StatementImage | string | null)[] = []
  readonly parsed: [string, StatementImage][] = []
  executes = 0
  isPlain = true
  readonly #portals = new Set<string>()
  #bytes = 0

  add(part: Uint8Array): void {
    const frame = messageReader()
    for (frame.feed(part); this.#bytes <= maxReplayBytes && frame.next();) {
      if (this.executes > 0 && frame.type !== frontend.sync && frame.type !== frontend.flush) this.isPlain = false
      if (frame.type === frontend.copyData) continue
      this.#bytes += frame.type === frontend.query || frame.type === frontend.parse ? frame.end - frame.start : 64
      if (this.#bytes > maxReplayBytes) this.statements.push(null)
      else this.#read(frame)
    }
  }

  #read(frame: FrameReader): void {
    const body = bodyOf(frame)
    if (frame.type === frontend.parse) {
      const [name, text] = [body.cstring(), body.cstring()]
      this.parsed.push([name, { text, types: Array.from({ length: body.u16() }, () => body.u32()) }])
    } else if (frame.type === frontend.query) {
      this.statements.push({ text: body.cstring(), types: [] })
      this.executes++
    } else if (frame.type === frontend.execute) {
      if (!this.#portals.has(body.cstring())) this.statements.push(null)
      this.isPlain &&= body.i32() === 0
      this.executes++
    } else if (frame.type === frontend.bind) {
      this.#portals.add(body.cstring())
      const name = body.cstring()
      this.statements.push(this.parsed.findLast(([one]) => one === name)?.[1] ?? name)
      body.skip(2 * body.u16())
      for (let values = body.u16(); values > 0; values--) body.skip(Math.max(0, body.i32()))
      for (let formats = body.u16(); formats > 0; formats--) if (body.u16() === binaryFormat) this.isPlain = false
    }
  }
}

export class Request {
  /** When the driver began it, on the monotonic clock. */
  readonly startMicros: number
  /** The driver has more messages to add. */
  isOpen = true
  /** Its last message was a Query. */
  isSimple = false
  /** Without the parts that were sent, once there are more than `maxReplayBytes`. */
  readonly parts: Uint8Array[] = []
  bytes = 0
  /** The parts that the current connection has got. */
  sentParts = 0
  /** The current connection has got its beginning. */
  isSent = false
  /** Set once a node may have begun it: the commit token at that time. */
  token: string | undefined
  /** The same, before it was last sent. */
  earlierToken: string | undefined
  /** The connections that broke while they worked on it, and those that were given up after its commit had failed. */
  cuts = 0
  retries = 0
  isCancelled = false
  /** The driver has received a part of the response. */
  isDelivered = false
  /** Of those parts, in a transaction block. */
  digest: ResponseDigest | undefined
  /** The notices and ParseComplete messages of the current attempt, and those that the driver has received. */
  notices = 0
  deliveredNotices = 0
  parses = 0
  deliveredParses = 0
  /** The response has error 40003. */
  isInDoubt = false
  /** The server has ended its COPY before the last data. */
  isCutCopy = false
  /** Of the parts that were dropped. */
  #dropped: Summary | undefined

  constructor(startMicros: number) {
    this.startMicros = startMicros
  }

  /** Whether `parts` still has all of them. */
  get isComplete(): boolean {
    return this.#dropped === undefined
  }

  add(part: Uint8Array): void {
    this.parts.push(part)
    this.bytes += part.length
  }

  /** Returns the parts that the current connection has yet to get. */
  takeUnsent(): Uint8Array[] {
    const unsent = this.parts.slice(this.sentParts)
    if (this.bytes > maxReplayBytes)
      for (const part of this.parts.splice(0)) (this.#dropped ??= new Summary()).add(part)
    this.sentParts = this.parts.length
    return unsent
  }

  /** @param prepared the session's statements before this request */
  contents(prepared: ReadonlyMap<string, StatementImage | null>): RequestContents {
    const summary = this.#dropped ?? new Summary()
    for (const part of this.parts) summary.add(part)
    const { parsed, isPlain, executes } = summary
    const statements = summary.statements.map((one) => (typeof one === 'string' ? (prepared.get(one) ?? null) : one))
    const isSingle = isPlain && executes === 1 && statements.length === 1 && statements[0] !== null
    return { statements, parsed, isSingle, isSimple: this.isSimple }
  }

  withoutExecute(): Uint8Array {
    const out = new ByteWriter(this.bytes)
    for (const frame = this.#frames(); frame.next();) if (frame.type !== frontend.execute) writeFrame(out, frame)
    return out.copy()
  }

  #frames(): FrameReader {
    const frames = messageReader()
    for (const part of this.parts) frames.feed(part)
    return frames
  }
}

/** Returns a reader of messages after startup. The server enforces their size limit. */
export function messageReader(): FrameReader {
  const frames = new FrameReader()
  frames.typed()
  frames.limit = 0x7fffffff
  return frames
}
