/** Chooses a port for a child process whose address others must know before it starts. */
import { createSocket, type Socket } from 'node:dgram'
import { createServer } from 'node:net'
import { DbError } from '../../base/index.ts'

/** Below the ports that systems give to outgoing connections. */
const firstPort = 20_000
const portCount = 12_000

/**
 * Returns a free TCP port that no other call returns while this process lives, not even in another process.
 * The reservation is an idle loopback UDP socket with the same number.
 */
export async function freePort(random: { below(limit: number): number }, host: string): Promise<number> {
  const start = random.below(portCount)
  for (let i = 0; i < portCount; i++) {
    const port = firstPort + ((start + i) % portCount)
    // Probing a reserved port could make its owner fail to listen.
    const reservation = await reserve(port)
    if (reservation !== undefined && (await isFree(host, port))) return port
    reservation?.close()
  }
  throw new DbError('io_error', `could not find a free port on ${host}`, {
    hint: 'Check that the address belongs to this machine, or name a port.',
  })
}

function isFree(host: string, port: number): Promise<boolean> {
  return new Promise((done) => {
    const server = createServer()
    server.once('error', () => done(false))
    server.listen(port, host, () => server.close(() => done(true)))
  })
}

function reserve(port: number): Promise<Socket | undefined> {
  return new Promise((done) => {
    const socket = createSocket('udp4').unref()
    socket.once('error', () => socket.close(() => done(undefined)))
    socket.bind(port, '127.0.0.1', () => done(socket))
  })
}
