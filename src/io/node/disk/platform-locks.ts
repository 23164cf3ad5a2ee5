/** The parts of the directory lock for systems on which a Unix domain socket cannot tell whether its owner lives. */
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import type { Server } from 'node:net'
import { listen } from '../unix-socket.ts'

/** O_EXLOCK of macOS and the BSDs. */
export const exclusiveLock = 0x20
/** UV_FS_O_EXLOCK of libuv on Windows. */
export const withoutSharing = 0x10000000
const pipeMark = 'LOCK.pipe.'

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? ''

/**
 * On macOS and the BSDs a socket with a full backlog refuses connections, as a dead one does. So the holder also has a flock on
 * the directory. Returns the function that releases it, or undefined if another process has it.
 */
export function flockDirectory(directory: string): (() => void) | undefined {
  try {
    const fd = fs.openSync(directory, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK | exclusiveLock)
    return () => fs.closeSync(fd)
  } catch (error) {
    // Otherwise the file system has no such locks, and the socket decides.
    return codeOf(error) === 'EAGAIN' ? undefined : () => {}
  }
}

export const pipeOf = (mark: string): string => `\\\\.\\pipe\\latticedb-${mark.slice(pipeMark.length)}`

const pipeMarks = (directory: string): string[] => fs.readdirSync(directory).filter((name) => name.startsWith(pipeMark))

/**
 * On Windows the lock is a file that is open without sharing. Any user can create a pipe of any name, so the holder's has a
 * random one, which a second such file announces. Returns the function that closes both, or undefined if the lock is taken.
 */
export async function lockOnWindows(server: Server, directory: string): Promise<(() => void) | undefined> {
  const mark = pipeMark + randomBytes(16).toString('hex')
  const fds: number[] = []
  const hold = (name: string): number =>
    fds.unshift(fs.openSync(`${directory}/${name}`, fs.constants.O_CREAT | fs.constants.O_RDWR | withoutSharing))
  const release = (): void => {
    for (const fd of fds) fs.closeSync(fd)
    fs.rmSync(`${directory}/${mark}`, { force: true })
  }
  try {
    hold('LOCK')
    for (const stale of pipeMarks(directory)) fs.rmSync(`${directory}/${stale}`, { force: true })
    await listen(server, pipeOf(mark))
    hold(mark)
    return release
  } catch (error) {
    release()
    if (codeOf(error) === 'EBUSY') return undefined
    throw error
  }
}

/**
 * Returns the file that a living holder has open to announce its pipe. If it is the same before and after a connection, the
 * pipe was the holder's throughout. Throws ECONNREFUSED if there is none.
 */
export function announcedPipe(directory: string, expected?: string): string {
  for (const mark of expected === undefined ? pipeMarks(directory) : [expected]) {
    try {
      fs.closeSync(fs.openSync(`${directory}/${mark}`, 'r'))
    } catch (error) {
      if (codeOf(error) === 'EBUSY') return mark
    }
  }
  throw Object.assign(new Error('no process serves the directory'), { code: 'ECONNREFUSED' })
}
