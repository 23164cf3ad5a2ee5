/** Chooses a port for a child process whose address others must know before it starts. */
import { createServer } from 'node:net'
import type { Io } from '../../io/index.ts'

/** A port that stays free until a node takes it: below those that systems give to outgoing connections. */
export async function freePort(io: Io, host: string): Promise<number> {
  for (;;) {
    const port = 20_000 + io.random.below(12_000)
    if (await isFree(host, port)) return port
  }
}

function isFree(host: string, port: number): Promise<boolean> {
  return new Promise((done) => {
    const server = createServer()
    server.once('error', () => done(false))
    server.listen(port, host, () => server.close(() => done(true)))
  })
}
