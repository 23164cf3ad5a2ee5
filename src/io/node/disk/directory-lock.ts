/**
 * Holds a directory for one process. Node has no flock, so the lock is a listening Unix domain socket in the
 * directory, whose name is taken over from dead processes only (unix-socket.ts). Claim files cover other mounts and machines
 * (lock-claims.ts). The holder may also serve the socket, which only the directory's owner can reach.
 * macOS adds a flock, and on Windows a named pipe takes the socket's place (platform-locks.ts).
 *
 * Not here: locks of rows or tables.
 */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { DbError } from '../../../base/index.ts'
import type { DirectoryLock, Socket } from '../../ports.ts'
import { TcpSocket } from '../node-network.ts'
import { systemError } from '../system-error.ts'
import { listenAtName, shortWay } from '../unix-socket.ts'
import { type Claim, claimDirectory, thisProcess } from './lock-claims.ts'
import { announcedPipe, flockDirectory, lockOnWindows, pipeOf } from './platform-locks.ts'
import { realPath } from './real-path.ts'

const name = 'LOCK'
const isWindows = process.platform === 'win32'
const hasFlock = /darwin|bsd/.test(process.platform)

export type HeldLock = DirectoryLock & Pick<Claim, 'isHeld'>

/** By the real path of each directory that this process holds. */
const acceptors = new Map<string, (socket: Socket) => void>()

export function acceptAtLock(directory: string, accept: (socket: Socket) => void): void {
  const path = realPath(directory)
  if (acceptors.has(path)) acceptors.set(path, accept)
}

export const holdsDirectory = (directory: string): boolean => acceptors.has(realPath(directory))

/** Connects to the process that holds the directory. Throws insufficient_privilege for another user's directory. */
export async function connectToHolder(directory: string): Promise<TcpSocket> {
  let way: ReturnType<typeof shortWay> | undefined
  let socket: ReturnType<typeof connect> | undefined
  try {
    if (!isWindows) way = shortWay(realPath(directory))
    const mark = isWindows ? announcedPipe(directory) : undefined
    socket = connect(mark === undefined ? `${way!.path}/${name}` : pipeOf(mark))
    await once(socket, 'connect')
    if (mark !== undefined) announcedPipe(directory, mark)
    return new TcpSocket(socket, true)
  } catch (error) {
    socket?.destroy()
    throw systemError(error, `attach to the process that holds ${directory}`)
  } finally {
    way?.close()
  }
}

/** @param onLost called if a process on another machine has taken the directory over */
export async function lockDirectory(directory: string, onLost?: () => void): Promise<HeldLock> {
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
  let releaseFiles: (() => void) | undefined
  let claim: Claim
  try {
    const self = thisProcess(directory)
    const lockSocket = async (): Promise<void> => {
      if (isWindows || hasFlock) {
        releaseFiles = isWindows ? await lockOnWindows(server, directory) : flockDirectory(directory)
        if (releaseFiles === undefined) throw taken(directory)
      }
      if (isWindows) return
      releaseName = await listenAtName(server, directory, name, 0o700, () => taken(directory)).catch((error) => {
        if (self.local || error instanceof DbError) throw error
        // The file system has no sockets or no hard links.
        return undefined
      })
    }
    claim = await claimDirectory(directory, self, lockSocket, onLost)
  } catch (error) {
    releaseName?.()
    releaseFiles?.()
    server.close()
    throw systemError(error, `lock the directory ${directory}`)
  }
  server.unref()
  held = true
  acceptors.set(path, (socket) => socket.destroy())
  return {
    isHeld: claim.isHeld,
    async release() {
      if (!held) return
      held = false
      acceptors.delete(path)
      for (const socket of connections) socket.destroy()
      // In a directory that was replaced, the name belongs to the new holder.
      const ownsName = claim.isHeld()
      try {
        claim.release()
        if (ownsName) releaseName?.()
      } finally {
        releaseFiles?.()
        await new Promise<void>((done) => server.close(() => done()))
      }
    },
  }
}

function taken(directory: string): DbError {
  return new DbError('lock_file_exists', `the directory ${directory} is in use by another process`, {
    hint: 'Stop the other process, or choose another data directory.',
  })
}
