/** A driver's messages up to a Sync or Query, and the client's knowledge of how far the server got with them. */
import type { Hash } from 'node:crypto'
import { ByteWriter } from '../../encoding/index.ts'
import { binaryFormat, FrameReader, frontend } from '../../wire/index.ts'
import { bodyOf, writeFrame } from './server-link.ts'

/** Limit: the bytes of a transaction's requests that are kept for a replay. */
export const maxReplayBytes = 1024 * 1024

/** What a request does, as far as its messages tell. */
export interface RequestContents {
  /** Of the statements that it binds or runs. */
  readonly texts: readonly string[]
  /** It is one Query, or one Bind whose only Execute comes last and asks for all rows as text. */
  readonly isSingle: boolean
  /** It executes a portal that an earlier request has bound. */
  readonly continuesPortal: boolean
  readonly isSimple: boolean
}

export class Request {
  /** The driver has more messages to add. */
  isOpen = true
  /** Its last message was a Query. */
  isSimple = false
  /** Without the parts that were sent, once there are more than `maxReplayBytes`. */
  readonly parts: Uint8Array[] = []
  bytes = 0
  /** The parts that the current connection has got. */
  sentParts = 0
  /** The nodes that may have begun it. */
  attempts = 0
  /** 'unknown' from when a node may have begun it until the client has learnt more. */
  outcome: 'none' | 'unknown' | 'committed' = 'none'
  /** The commit token when it was last sent. */
  token = ''
  /** The driver has received a part of the response. */
  isDelivered = false
  /** Of those parts, in a transaction block. */
  digest: Hash | undefined
  /** The notices that the driver has received, and those of the current attempt. */
  deliveredNotices = 0
  notices = 0
  /** The response has error 40003. */
  isInDoubt = false
  /** The response has the error of a row lock that was lost in a leader change. */
  hasLostLock = false
  /** The server has ended its COPY before the last data. */
  isCutCopy = false

  get isRetained(): boolean {
    return this.bytes <= maxReplayBytes
  }

  add(part: Uint8Array): void {
    this.parts.push(part)
    this.bytes += part.length
  }

  /** Returns the parts that the current connection has yet to get. */
  takeUnsent(): Uint8Array[] {
    const unsent = this.parts.slice(this.sentParts)
    if (!this.isRetained) this.parts.length = 0
    this.sentParts = this.parts.length
    return unsent
  }

  /** @param prepared the texts of the session's statements by name, to which the request's own are added */
  contents(prepared: Map<string, string>): RequestContents {
    const texts: string[] = []
    const portals = new Set<string>()
    let [executes, isPlain, continuesPortal, isSimple] = [0, true, false, false]
    for (const frame = this.#frames(); frame.next(); ) {
      const body = bodyOf(frame)
      if (executes > 0 && frame.type !== frontend.sync && frame.type !== frontend.flush) isPlain = false
      if (frame.type === frontend.parse) prepared.set(body.cstring(), body.cstring())
      else if (frame.type === frontend.query) {
        texts.push(body.cstring())
        executes++
        isSimple = true
      } else if (frame.type === frontend.execute) {
        continuesPortal ||= !portals.has(body.cstring())
        isPlain &&= !continuesPortal && body.i32() === 0
        executes++
      } else if (frame.type === frontend.bind) {
        portals.add(body.cstring())
        texts.push(prepared.get(body.cstring()) ?? '')
        body.skip(2 * body.u16())
        for (let values = body.u16(); values > 0; values--) body.skip(Math.max(0, body.i32()))
        for (let formats = body.u16(); formats > 0; formats--) if (body.u16() === binaryFormat) isPlain = false
      }
    }
    return { texts, isSingle: isPlain && executes === 1 && texts.length === 1, continuesPortal, isSimple }
  }

  withoutExecute(): Uint8Array {
    const out = new ByteWriter(this.bytes)
    for (const frame = this.#frames(); frame.next(); ) if (frame.type !== frontend.execute) writeFrame(out, frame)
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
