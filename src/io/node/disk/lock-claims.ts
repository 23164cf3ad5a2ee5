/**
 * Claim files, which extend the directory lock to where its socket cannot be reached: other mounts of the directory, other
 * machines, and file systems without sockets. A process writes its own claim, and then gives up if another is alive.
 *
 * Between local file systems the socket decides. Otherwise a claim is dead if its process or its boot has ended, or if it is
 * not renewed. A holder that finds its claim removed has lost the directory, and stops writing.
 */
import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { DbError } from '../../../base/index.ts'
import { type RealTimer, realSleep, realTimeout } from '../real-timers.ts'
import { isMissing } from './real-path.ts'

const prefix = 'LOCK.claim.'
const renewMs = 1_000
const expiryMs = 15_000
/** The statfs types of ext4, XFS, Btrfs, tmpfs, ZFS, overlayfs, F2FS and bcachefs. */
const localTypes = [0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x2fc12fc1, 0x794c7630, 0xf2f52010, 0xca451a4e]

export interface Claimant {
  readonly host: string
  readonly boot: string
  readonly pidNamespace: string
  readonly pid: number
  /** In clock ticks since the boot. It tells a reused pid apart. */
  readonly started: string
  /** The directory is on a local file system, where a refused socket proves that its owner has ended. */
  readonly local: boolean
}

function orEmpty(read: () => string): string {
  try {
    return read()
  } catch {
    return ''
  }
}

const readOrEmpty = (path: string): string => orEmpty(() => fs.readFileSync(path, 'utf8'))
const startOf = (pid: number): string => readOrEmpty(`/proc/${pid}/stat`).split(') ').at(-1)!.split(' ')[19] ?? ''

export function thisProcess(directory: string): Claimant {
  return {
    host: hostname(),
    boot: readOrEmpty('/proc/sys/kernel/random/boot_id'),
    pidNamespace: orEmpty(() => fs.readlinkSync('/proc/self/ns/pid')),
    pid: process.pid,
    started: startOf(process.pid),
    local: process.platform !== 'linux' || localTypes.includes(fs.statfsSync(directory).type >>> 0),
  }
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** Returns 'renewing' if only the renewal of the claim can tell. */
export function judge(other: Claimant, self: Claimant): 'dead' | 'alive' | 'renewing' {
  if (other.local && self.local) return 'dead'
  if (other.boot !== self.boot && other.host === self.host) return 'dead'
  const isVisible =
    other.boot === self.boot &&
    other.pidNamespace === self.pidNamespace &&
    (self.boot !== '' || other.host === self.host)
  if (isVisible) return exists(other.pid) && [other.started, ''].includes(startOf(other.pid)) ? 'alive' : 'dead'
  return other.local ? 'alive' : 'renewing'
}

async function isRenewed(path: string, text: string): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < expiryMs; waitedMs += renewMs / 4) {
    await realSleep(renewMs / 4)
    const now = readOrEmpty(path)
    if (now !== text) return fs.existsSync(path)
  }
  return false
}

async function requireDead(directory: string, name: string, self: Claimant): Promise<void> {
  const path = join(directory, name)
  const text = readOrEmpty(path)
  // A claim is empty while it is being written, or after a power cut.
  const other: Claimant | undefined = text.endsWith('}\n') ? JSON.parse(text) : undefined
  const verdict = other === undefined ? (self.local ? 'dead' : 'renewing') : judge(other, self)
  if (verdict === 'dead' || (verdict === 'renewing' && !(await isRenewed(path, text))))
    return fs.rmSync(path, { force: true })
  throw new DbError('lock_file_exists', `the directory ${directory} is in use by another process`, {
    detail: other && `Process ${other.pid} on ${other.host} holds it, possibly through another mount.`,
    hint: `Stop the other process. If it has ended, or this directory is a copy, remove ${path}.`,
  })
}

export interface Claim {
  /** False once the directory has been removed, moved or taken over. */
  isHeld(): boolean
  release(): void
}

/**
 * Throws lock_file_exists.
 * @param lockSocket takes the socket, once no holder that it cannot see is alive
 * @param onLost called when a renewal finds the claim removed
 */
export async function claimDirectory(
  directory: string,
  self: Claimant,
  lockSocket: () => Promise<void>,
  onLost: () => void = () => {},
): Promise<Claim> {
  const own = prefix + randomBytes(8).toString('hex')
  const path = join(directory, own)
  let renewals = 0
  const write = (flag: string): void =>
    fs.writeFileSync(path, `${JSON.stringify({ ...self, renewals: renewals++ })}\n`, { flag })
  let timer: RealTimer | undefined
  const renew = (): void => {
    try {
      write('r+')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return onLost()
    }
    timer = realTimeout(renew, renewMs).unref()
  }
  const release = (): void => {
    timer?.close()
    fs.rmSync(path, { force: true })
  }
  try {
    // A local rival is turned away by the socket, before it can remove the holder's claim.
    if (self.local) await lockSocket()
    try {
      write('wx')
    } catch (error) {
      // A node must start on a full disk, and an empty claim makes other mounts wait.
      if (!self.local || (error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    }
    if (!self.local) renew()
    for (const name of fs.readdirSync(directory))
      if (name.startsWith(prefix) && name !== own) await requireDead(directory, name, self)
    if (!self.local) await lockSocket()
    const witness = fs.existsSync(path) ? path : directory
    return { isHeld: () => !isMissing(witness), release }
  } catch (error) {
    release()
    throw error
  }
}
