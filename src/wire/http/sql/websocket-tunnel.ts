/** PostgreSQL's protocol in the binary messages of a WebSocket, as Neon's serverless driver speaks it. */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { type WebSocket, WebSocketServer } from 'ws'
import { knobs } from '../../../base/index.ts'
import type { Socket } from '../../../io/index.ts'
import { defaultMessageBytes } from '../../pg/index.ts'
import { checkOrigin } from '../access.ts'
import { addressOf, connect, type SqlPort } from './sql-port.ts'

export type Upgrade = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

const tryAgainLater = 1013

export function websocketTunnel(port: SqlPort): Upgrade {
  const server = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: defaultMessageBytes })
  return (request, raw, head) => {
    try {
      checkOrigin(port.origins, request.headers.origin, request.headers.host)
    } catch {
      return void raw.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n', () => raw.destroy())
    }
    server.handleUpgrade(request, raw, head, (webSocket) => {
      // The library gathers each message before the server sees any of it.
      const gathered = port.memory.child()
      raw.prependListener('data', ({ length }: Buffer) => {
        gathered.charge(length)
        if (!port.memory.isExhausted || gathered.used <= knobs.maxBufferedInputBytes) return
        webSocket.close(tryAgainLater, 'out of memory for messages')
        webSocket.terminate()
      })
      webSocket.on('message', () => gathered.resize(0))
      webSocket.on('close', () => gathered.close())
      // 'close' follows.
      webSocket.on('error', () => {})
      connect(port, request, socketOf(webSocket, raw, addressOf(request)))
    })
  }
}

function socketOf(webSocket: WebSocket, raw: Duplex, remoteAddress: string): Socket {
  return {
    remoteAddress,
    write(bytes) {
      webSocket.send(bytes)
      return !raw.writableNeedDrain
    },
    onData: (handler) => void webSocket.on('message', handler),
    onDrain: (handler) => void raw.on('drain', handler),
    onClose: (handler) => void webSocket.on('close', () => handler(undefined)),
    pause: () => webSocket.pause(),
    resume: () => webSocket.resume(),
    end() {
      webSocket.resume()
      webSocket.close(1000)
    },
    destroy: () => webSocket.terminate(),
  }
}
