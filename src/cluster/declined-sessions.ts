/**
 * ROLLING UPGRADES: a gateway of 0.2.0 may offer a session to this node by opening a stream. Closing the stream at once makes
 * that gateway run the session itself.
 *
 *   kind u8 (+ 128 from the end that accepted) │ stream u32 │ sequence number u32 │ payload
 */
import { channelSessions, type Transport } from './transport.ts'

const close = 6
const fromAcceptor = 128
const headerBytes = 9

export function declineSessions(transport: Pick<Transport, 'onMessage' | 'send'>): void {
  transport.onMessage(channelSessions, (from, message) => {
    if ((message[0] & ~fromAcceptor) === close) return
    const response = new Uint8Array(headerBytes)
    response[0] = close | (~message[0] & fromAcceptor)
    response.set(message.subarray(1, 5), 1)
    transport.send(from, channelSessions, response)
  })
}
