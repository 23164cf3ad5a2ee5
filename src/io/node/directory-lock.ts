/**
 * Holds a directory for one process. Node has no flock, so the lock is a listening Unix domain socket in the
 * directory, whose name is taken over from dead processes only (unix-socket.ts). Claim files cover other mounts and machines
 * (lock-claims.ts). The holder may also serve the socket, which only the directory's owner can reach.
 *
 * Not here: locks of rows or tables.
 */
import * as fs from 'node:fs'
import { createServer } from 'node:net'
import { DbError } from '../../base/index.ts'
import type { DirectoryLock, Socket } from '../ports.ts'
import { claimDirectory, thisProcess } from './lock-claims.ts'
import { NodeNetwork, TcpSocket } from './node-network.ts'
import { realPath } from './real-path.ts'
import { systemError } from './system-error.ts'
import { listen, listenAtName, shortWay } from './unix-socket.ts'

const name = 'LOCK'

/** By the real path of each directory that this process holds. */
const acceptors = new Map<string, (socket: Socket) => void>()

export function acceptAtLock(directory: string, accept: (socket: Socket) => void): void {
  const path = realPath(directory)
  if (acceptors.has(path)) acceptors.set(path, accept)
}

/** Connects to the process that holds the directory. Throws insufficient_privilege for another user's directory. */
export async function connectToHolder(directory: string): Promise<Socket> {
  let way: ReturnType<typeof shortWay> | undefined
  try {
    way = shortWay(realPath(directory))
    return await new NodeNetwork().connect(`${way.path}/${name}`, 0)
  } catch (error) {
    throw systemError((error as Error).cause ?? error, `attach to the process that holds ${directory}`)
  } finally {
    way?.close()
  }
}

export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  if (process.platform === 'win32') return lockPipe(directory)
  const path = realPath(directory)
  const connections = new Set<{ destroy(): void }>()
  const server = createServer((socket) => {
    const accept = held ? acceptors.get(path) : undefined
    if (accept === undefined) return void socket.destroy()
    // An attached shell must not keep the holder running.
    connections.add(socket.unref().once('close', () => connections.delete(socket)))
    accept(new TcpSocket(socket, true))
  })
  let held = false
  let releaseName: (() => void) | undefined
  let releaseClaim: () => void
  try {
    const self = thisProcess(directory)
    releaseClaim = await claimDirectory(directory, self, async () => {
      releaseName = await listenAtName(server, directory, name, 0o700, () => taken(directory)).catch((error) => {
        if (self.local || error instanceof DbError) throw error
        // The file system has no sockets or no hard links.
        return undefined
      })
    })
  } catch (error) {
    releaseName?.()
    server.close()
    throw systemError(error, `lock the directory ${directory}`)
  }
  server.unref()
  held = true
  acceptors.set(path, (socket) => socket.destroy())
  return {
    async release() {
      if (!held) return
      held = false
      acceptors.delete(path)
      for (const socket of connections) socket.destroy()
      releaseClaim()
      releaseName?.()
      await new Promise<void>((done) => server.close(() => done()))
    },
  }
}

function taken(directory: string): DbError {
  return new DbError('lock_file_exists', `the directory ${directory} is in use by another process`, {
    hint: 'Stop the other process, or choose another data directory.',
  })
}

/** Windows has named pipes, which vanish with their process: no leftovers to tell apart. */
async function lockPipe(directory: string): Promise<DirectoryLock> {
  const real = fs.realpathSync(directory).toLowerCase()
  const server = createServer((socket) => socket.destroy())
  try {
    await listen(server, `\\\\.\\pipe\\latticedb-${Buffer.from(real).toString('base64url').slice(-200)}`)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') throw taken(directory)
    throw systemError(error, `lock the directory ${directory}`)
  }
  server.unref()
  return { release: () => new Promise((done) => server.close(() => done())) }
}
