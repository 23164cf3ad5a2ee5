/**
 * The real outside world of one node, and the end of it.
 *
 * Not here: what a node is made of (node/).
 */

import { availableParallelism } from 'node:os'
import type { Io, LocaleVersions, Log } from '../ports.ts'
import { Problems } from '../problems.ts'
import { Scheduler } from '../scheduler.ts'
import { NodeDisk } from './disk/node-disk.ts'
import { LogHistory } from './log-history.ts'
import { NodeClock } from './node-clock.ts'
import { NodeGuest } from './node-guest.ts'
import { type LogLevel, nodeLog } from './node-log.ts'
import { NodeMachine } from './node-machine.ts'
import { NodeNetwork } from './node-network.ts'
import { NodeRandom } from './node-random.ts'
import { NodeTasks } from './node-tasks.ts'
import { guestThreads, nodeThreads } from './node-threads.ts'
import { realTimers } from './real-timers.ts'
import { RetainingLog } from './retaining-log.ts'
import { S3ObjectStore } from './s3/s3-object-store.ts'

/** The exit status after a fatal failure: EX_SOFTWARE of sysexits.h. */
export const fatalStatus = 70

export interface NodeIoOptions {
  /** Default info. */
  logLevel?: LogLevel
  /** Where log lines go instead of standard error. */
  log?: Log
  /** Called after a fatal failure was logged; ends the process with status 70 by default. */
  exit?: (status: number) => void
  /** Worker threads for CPU-bound jobs, at most; started when needed. Default: the cores, 1 to 4. */
  workers?: number
  /** The most garbage that each of them keeps. */
  workerGarbageBytes?: number
}

export interface NodeIo extends Io {
  /** Ends this incarnation: timers are cancelled, workers stopped. Calling it again does nothing. */
  stop(): Promise<void>
}

export interface GuestIo extends NodeIo {
  readonly guest: NodeGuest
  readonly disk: NodeDisk
}

/** For a database inside an application: a fatal failure closes the database instead of ending the process. */
export function guestIo(log?: Log): GuestIo {
  return createIo({ log, logLevel: 'warn' }, new NodeGuest()) as GuestIo
}

export function nodeIo(options: NodeIoOptions = {}): NodeIo {
  return createIo(options, undefined)
}

/** A runtime that does not report a version, such as Bun or Deno, has the data of its own release. */
function runtimeLocaleVersions(): LocaleVersions {
  const { bun, deno, node, icu, cldr, unicode, tz } = process.versions
  const release = bun ? `bun ${bun}` : deno ? `deno ${deno}` : `node ${node}`
  return bun || deno || !icu
    ? { icu: release, unicode: release, tz: release }
    : { icu: `${Number.parseInt(icu, 10)}/${cldr}`, unicode: unicode ?? release, tz: tz ?? release }
}

function createIo(options: NodeIoOptions, guest: NodeGuest | undefined): NodeIo {
  const workers = options.workers ?? Math.min(4, Math.max(1, availableParallelism()))
  const recent = new LogHistory()
  const log = new RetainingLog(options.log ?? nodeLog(options.logLevel ?? 'info'), recent)
  const exit = options.exit ?? ((status: number) => process.exit(status))
  const tasks = new NodeTasks(workers, guest === undefined, options.workerGarbageBytes)
  const disk = new NodeDisk((error) => io.fatal('the directory lock was lost', error))
  const random = new NodeRandom()
  const clock = new NodeClock()
  let dead = false
  const io: NodeIo = {
    clock,
    random,
    disk,
    guest,
    network: new NodeNetwork(),
    tasks,
    // Its timer stands for runnable work, so it keeps the process alive.
    scheduler: new Scheduler(clock, { ...realTimers, yield: () => tasks.yield() }),
    log,
    problems: new Problems(clock, log),
    localeVersions: runtimeLocaleVersions(),
    machine: new NodeMachine(recent),
    threads: guest === undefined ? nodeThreads : guestThreads(guest),
    openS3: (location) => new S3ObjectStore({ tasks, random }, location),
    get dead() {
      return dead
    },
    fatal(reason, cause) {
      if (dead) return
      dead = true
      log.error('fatal', { reason, cause: cause instanceof Error ? (cause.stack ?? cause.message) : cause })
      if (guest === undefined) return exit(fatalStatus)
      disk.freeze()
      const stopped = tasks.freeze()
      guest.fail(reason, cause, () => stopped.then(() => disk.releaseAll()))
    },
    async stop() {
      dead = true
      await tasks.stop()
    },
  }
  return io
}
