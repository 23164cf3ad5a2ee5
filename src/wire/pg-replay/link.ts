/** The session on which a replay runs, and access to the messages of its responses. */
import type { ByteWriter } from '../../encoding/index.ts'
import { BodyReader, type FrameReader } from '../pg/index.ts'

export interface Link {
  /** Sends one request. Its response goes to `visit` instead of the driver. */
  call(parts: readonly Uint8Array[], visit: (frame: FrameReader) => void): Promise<void>
}

/** Appends the frame's message, with its header. */
export function writeFrame(out: ByteWriter, { type, buffer, start, end }: FrameReader): void {
  out.u8(type)
  out.u32(end - start + 4)
  out.range(buffer, start, end)
}

export function bodyOf(frame: FrameReader): BodyReader {
  const body = new BodyReader()
  body.open(frame)
  return body
}
