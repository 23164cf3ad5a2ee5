/** The bodies of the HTTP broker's requests and responses: messages, each after its length as a big-endian u32. */
import { DbError } from '../base/index.ts'

/** Every route has three or more segments, so none collides with /{name}/{view}. */
export const topicsPath = '/broker/v1/topics'
export const framesType = 'application/vnd.lattice.messages'
/** The offset of a response's first message. The others follow consecutively. */
export const offsetHeader = 'lattice-offset'

export function encodeFrames(messages: readonly Uint8Array[]): Uint8Array {
  const body = new Uint8Array(messages.reduce((size, { length }) => size + 4 + length, 0))
  const view = new DataView(body.buffer)
  let at = 0
  for (const message of messages) {
    view.setUint32(at, message.length)
    body.set(message, at + 4)
    at += 4 + message.length
  }
  return body
}

/** Yields views of the body. Throws protocol_violation if it is truncated. */
export function* decodeFrames(body: Uint8Array): Generator<Uint8Array> {
  const view = new DataView(body.buffer, body.byteOffset, body.length)
  for (let at = 0; at < body.length;) {
    const end = at + 4 + (at + 4 <= body.length ? view.getUint32(at) : 0)
    if (end > body.length) throw new DbError('protocol_violation', `the message at byte ${at} is truncated`)
    yield body.subarray(at + 4, end)
    at = end
  }
}
