/** Outbound HTTP and WebSocket in Node. Uses `ws`, because the built-in WebSocket takes no limit on message size. */
import type { WebSocket } from 'ws'
import { maxIncomingBytes, type Web, web } from '../browser/web.ts'

export const nodeWeb: Web = {
  ...web,
  connect(url, protocols, handlers) {
    let socket: WebSocket | undefined
    let closed = false
    const end = (reason: string): void => {
      if (closed) return
      closed = true
      // A closing handshake would wait for a peer that may be gone.
      socket?.terminate()
      handlers.onClose(reason)
    }
    const dial = async (): Promise<void> => {
      const { WebSocket } = await import('ws')
      if (closed) return
      socket = new WebSocket(url, [...protocols], { maxPayload: maxIncomingBytes, followRedirects: false })
      socket.binaryType = 'arraybuffer'
      socket.on('open', () => handlers.onOpen())
      socket.on('message', (data, binary) =>
        handlers.onMessage(binary ? new Uint8Array(data as ArrayBuffer) : String(data)),
      )
      socket.on('error', (error: NodeJS.ErrnoException) => end(error.message || String(error.code)))
      socket.on('close', (code, reason) => end(String(reason) || `the connection was closed (${code})`))
    }
    dial().catch((error: Error) => end(error.message))
    return { send: (message) => socket?.send(message), close: () => end('the connection was closed') }
  },
}
