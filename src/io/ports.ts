/**
 * The outside world as interfaces. A node is given one `Io`; nothing else reaches time, randomness, disk, network,
 * workers or the process. The real ones are in `io/node/`, the simulated ones in `testing/`; both obey these contracts.
 *
 * Every port belongs to one incarnation of a node: after `Io.dead` is true a pending continuation must not act.
 */

import type { DbError } from '../base/index.ts'
import type { Machine } from './machine.ts'
import type { ObjectStore } from './object-store.ts'
import type { Problems } from './problems.ts'
import type { Scheduler } from './scheduler.ts'
import type { Threads } from './threads.ts'

export interface Clock {
  /** Wall clock, microseconds since the Unix epoch, a safe integer. May jump either way. */
  wallMicros(): number
  /** Monotonic clock, microseconds from an arbitrary start. Never goes back. */
  monotonicMicros(): number
}

export interface Random {
  /** A uniformly distributed integer in [0, bound), bound ≤ 2^32. */
  below(bound: number): number
  /** `length` random bytes, fit for keys and salts in the real implementation. */
  bytes(length: number): Uint8Array
}

/**
 * A directory tree. Paths are absolute. Errors are `DbError`s: disk_full (ENOSPC, EDQUOT), undefined_file (ENOENT),
 * insufficient_privilege (EACCES, EROFS), otherwise io_error.
 */
export interface Disk {
  open(path: string, options?: OpenOptions): Promise<File>
  /** Names (not paths) in a directory, sorted; empty when the directory is absent. */
  list(directory: string): Promise<string[]>
  makeDirectory(directory: string): Promise<void>
  /** Durable only after `syncDirectory` of the parent (both parents when they differ). */
  rename(from: string, to: string): Promise<void>
  remove(path: string): Promise<void>
  syncDirectory(directory: string): Promise<void>
  /** Bytes free for us on the file system of `path`. */
  freeBytes(path: string): Promise<number>
  /** The size of the file system of `path`, without the blocks that are reserved for others. */
  totalBytes(path: string): Promise<number>
  /** Holds the directory for this process until released; a second holder gets lock_file_exists. */
  lock(directory: string): Promise<DirectoryLock>
  /** Reads a file that another thread has open. Absent where there are no threads. */
  borrow?(path: string, descriptor: number): Required<Pick<File, 'read' | 'readNow'>>
  /** Until this process releases the directory, passes it the connections that the directory's owner makes to the lock. */
  acceptAtLock?(directory: string, accept: (socket: Socket) => void): void
}

/** Without any: an existing file, for reading and writing. */
export interface OpenOptions {
  /** Makes the file when it is absent. */
  readonly create?: boolean
  /** Makes the file, and fails when it is there. */
  readonly exclusive?: boolean
  readonly readOnly?: boolean
  /** Each write syncs what it wrote, as `sync` would, before it resolves: one call of the system where that has one (O_DSYNC). */
  readonly durable?: boolean
}

export interface DirectoryLock {
  release(): Promise<void>
}

export interface File {
  readonly path: string
  /** Set if other threads may read the file with `Disk.borrow` until it is closed. */
  readonly descriptor?: number | undefined
  size(): Promise<number>
  /** Reads up to `length` bytes; fewer only at the end of the file. Returns the count. */
  read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number>
  /** As `read`, at once, if that is unlikely to wait for the device. Returns whether it read all bytes, and never throws. */
  readNow?(into: Uint8Array, length: number, position: number): boolean
  /** Writes all of the range or throws. Not durable before `sync`, unless the file was opened so; its failure is final then, too. */
  write(from: Uint8Array, fromOffset: number, length: number, position: number): Promise<void>
  /** As `read` and `write`, but they block the thread. For the pages of a temporary file that `Disk.open` returned. */
  readBlocking?(into: Uint8Array, position: number): number
  writeBlocking?(from: Uint8Array, position: number): void
  /** fdatasync: data and the size needed to read it. A failure is final: the node stops, never retries. */
  sync(): Promise<void>
  truncate(length: number): Promise<void>
  close(): Promise<void>
}

/** Timers and CPU-bound jobs. */
export interface Tasks {
  /** How much memory all objects together may take: beyond it the process dies. */
  readonly heapBytes: number
  /** Returns a reference that does not keep the object alive. A simulation has none, because collection is not deterministic. */
  weakly?<T extends object>(value: T): { deref(): T | undefined }
  /** Calls back after at least `delayMs`. */
  after(delayMs: number, callback: () => void): Timer
  /** Resolves in the next turn of the event loop. For protocol work: a long loop yields through the `Scheduler`. */
  yield(): Promise<void>
  /** Runs a named pure job off the loop: a worker in production, after a seeded delay in simulation. */
  cpu<I, O>(job: CpuJob<I, O>, input: I, transfer?: readonly ArrayBufferLike[]): Promise<O>
}

export interface Timer {
  /** Lets the process exit while the timer is pending. Absent where timers hold no process. */
  unref?(): void
  cancel(): void
}

/** A pure function that a worker can load: the module's URL and the name of its exported function. */
export interface CpuJob<I, O> {
  readonly module: string
  readonly name: string
  /** Whether the worker ends before the job returns. That frees memory which no collection frees, such as WebAssembly's. */
  readonly endsWorker?: boolean
  /** Never called in production; carries the types and serves the simulation. */
  readonly run: (input: I, pause: Pause) => O
}

/**
 * A job that runs for milliseconds calls it every few microseconds: the threads that answer clients get the core when they
 * need it, instead of at the end of the job's time slice.
 */
export type Pause = () => void

export interface Network {
  /**
   * Listens; port 0 picks a free one. A host that begins with '/' is the path of a Unix domain socket, for its owner only:
   * one that a dead process left is replaced, lock_file_exists when somebody listens there.
   * @param options `paused` leaves accepted TCP sockets unread until `resume`, so that another thread can take them over
   */
  listen(
    host: string,
    port: number,
    accept: (socket: Socket) => void,
    options?: { readonly paused: boolean },
  ): Promise<Listener>
  /** The host as for `listen`. */
  connect(host: string, port: number, options?: ConnectOptions): Promise<Socket>
  /**
   * TLS over an open socket whose handlers are given up: use the returned one. Raises connection_failure when the
   * handshake fails. Absent where TLS cannot be had (simulation). `begun`: what the peer has already sent of it.
   */
  secure?(socket: Socket, options: TlsServerOptions | TlsClientOptions, begun?: Uint8Array): Promise<SecureSocket>
  /** Throws config_file_error, naming `setting`, if no handshake could succeed with these options. */
  checkTls?(options: TlsServerOptions, setting: string): Promise<void>
}

export interface ConnectOptions {
  /** Enables TCP keepalive probes after this much idle time; 0 is the system's default. */
  readonly keepAliveMs?: number
  /** Destroys the socket, while it connects or later. */
  readonly signal?: AbortSignal
}

export interface TlsPolicy {
  /** Default TLSv1.2. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3'
  readonly maxVersion?: 'TLSv1.2' | 'TLSv1.3'
  /** An OpenSSL cipher list, which may include TLS 1.3 suites. Default: Node's. */
  readonly ciphers?: string
}

/** Certificates and keys are PEM texts. */
export interface TlsServerOptions extends TlsPolicy {
  readonly role: 'server'
  /** The certificate, followed by intermediate ones. */
  readonly certificate: string
  readonly key: string
  /** With it, clients may show a certificate of this authority, and with `requireClient` must. */
  readonly clientAuthority?: string
  readonly requireClient?: boolean
  /** The application protocol (ALPN) to agree on with clients that name any. */
  readonly protocol?: string
}

export interface TlsClientOptions extends TlsPolicy {
  readonly role: 'client'
  /** The name that the server's certificate must have; also sent in the handshake. */
  readonly serverName: string
  /** Names that the certificate may have instead. */
  readonly aliases?: readonly string[]
  /** Authority to trust instead of the well-known ones. */
  readonly authority?: string
  /** false: encrypt without asking who is there. */
  readonly verify: boolean
  /** The name is not compared when false (sslmode=verify-ca). Default true. */
  readonly verifyName?: boolean
  readonly certificate?: string
  readonly key?: string
}

export interface TlsParameters {
  /** Such as TLSv1.3. */
  readonly version: string
  readonly cipher: string
  readonly bits: number
}

export interface SecureSocket extends Socket {
  readonly parameters: TlsParameters
  /** The peer's certificate in DER, when it showed one. */
  readonly peerCertificate: Uint8Array | undefined
  /** The application protocol agreed on (ALPN), when the client named any. */
  readonly protocol: string | undefined
}

export interface Listener {
  /** 0 for a Unix domain socket. */
  readonly port: number
  close(): Promise<void>
}

/** A byte stream. Exactly one of the handlers `close` and, before it at most once, `error` ends it. */
export interface Socket {
  /** HOST:PORT, or '[local]' over a Unix domain socket. */
  readonly remoteAddress: string
  /** This end of a TCP connection, as host:port. */
  readonly ownAddress?: string | undefined
  /** False if the system has refused the last write, or would refuse the next. */
  readonly isWritable?: boolean
  /** Returns false when the peer reads too slowly: stop producing until `onDrain`. The bytes are not copied. */
  write(bytes: Uint8Array): boolean
  /** Chunks are the handler's to keep: their memory is not used again. */
  onData(handler: (chunk: Uint8Array) => void): void
  onDrain(handler: () => void): void
  onClose(handler: (error: Error | undefined) => void): void
  pause(): void
  resume(): void
  /** Flushes what was written, then closes. */
  end(): void
  destroy(): void
  /** Lets the process exit while the socket is open. */
  unref?(): void
}

export type LogFields = Record<string, unknown>

/** Structured log: an event name in kebab-case and fields; no prose assembled by callers. */
export interface Log {
  debug(event: string, fields?: LogFields): void
  info(event: string, fields?: LogFields): void
  warn(event: string, fields?: LogFields): void
  error(event: string, fields?: LogFields): void
  child(fields: LogFields): Log
}

/** The link between an embedded database and the application's process, which it neither ends nor keeps running when idle. */
export interface Guest {
  /** Set by `Io.fatal`. */
  readonly failure: DbError | undefined
  /** Keeps the process running until the returned function is called, or the database fails. */
  hold(): () => void
  /** Holds the process during the work. Rejects with `failure` as soon as that is set, since the work may never end. */
  during<T>(work: Promise<T>): Promise<T>
  /** The directory stays locked until the listener's promise settles. Returns a function that removes the listener. */
  onFailure(listener: (failure: DbError) => unknown): () => void
}

/** The versions of the runtime's data that can change the keys of an index. */
export interface LocaleVersions {
  /** Collation: ICU's major version and its CLDR data. */
  readonly icu: string
  /** Case mapping, character classes and normalization. */
  readonly unicode: string
  /** Time zone rules. */
  readonly tz: string
}

export interface Io {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly network: Network
  readonly tasks: Tasks
  readonly scheduler: Scheduler
  readonly log: Log
  readonly problems: Problems
  readonly localeVersions: LocaleVersions
  /** Absent in simulation. */
  readonly machine?: Machine
  /** Absent in simulation and in browsers. */
  readonly threads?: Threads
  /** Set inside an application. Timers and threads then do not keep the process running. */
  readonly guest?: Guest
  /** Opens an `s3://` location. Callers use `openObjectStore`. */
  readonly openS3?: (location: string) => ObjectStore
  /** True once this incarnation has crashed or stopped. */
  readonly dead: boolean
  /** Ends the node after a failure that must not be survived (a failed fsync, a broken invariant). */
  fatal(reason: string, cause?: unknown): void
}
