/**
 * Fencing of the members of a cluster that `lattice recover` has replaced (docs/formats/recovery.md).
 *
 * The new cluster has a new id, so old members cannot join it. To stop them from serving each other, a starting node asks
 * its last known peers whether its cluster was replaced, and the new cluster keeps notifying the old members' addresses.
 * A node that learns of it writes FENCED, exits, and never starts again. So does a primary whose standby was promoted.
 */
import type { ArchiveOptions } from '../../backup/index.ts'
import type { DbError } from '../../base/index.ts'
import type { Json, Membership } from '../../cluster/index.ts'
import type { SqlCluster } from '../../database/index.ts'
import { type Io, PeriodicTask, readText, waitAtMost, writeText } from '../../io/index.ts'
import { askSeed, type JoinOptions, type JoinRequest, Refusal, type SeedAddress } from '../../wire/index.ts'
import { raiseVersions } from './raise-versions.ts'

export const fenceFile = 'FENCED'
const replacedFile = 'REPLACED'
const gossipKey = 'replaced clusters'
/** A start waits this long for peers that do not respond. */
const probeMs = 500
const notifyMs = 2_000

export interface ReplacedCluster {
  readonly cluster: string
  /** The peer addresses of its members that were not recovered from. */
  readonly lost: readonly SeedAddress[]
}

export class Fenced extends Refusal {
  constructor(
    message: string,
    hint = 'Start it on a new directory and --join a node of the new cluster. Keep this one: it may hold writes that the recovery lacks.',
  ) {
    super('fenced', 'object_not_in_prerequisite_state', message, undefined, hint)
  }
}

export function replacedBy(cluster: string, successor: string): Fenced {
  return new Fenced(`this node is fenced: "lattice recover" replaced its cluster ${cluster} with cluster ${successor}`)
}

const isFence = (error: unknown): error is DbError => error instanceof Refusal && error.reason === 'fenced'

/** Throws the reason for which a directory is fenced. */
export async function refuseFenced(io: Io, directory: string): Promise<void> {
  if (!(await io.disk.list(directory)).includes(fenceFile)) return
  const [message, hint] = (await readText(io, `${directory}/${fenceFile}`)).split('\n')
  throw new Fenced(message || `the directory ${directory} is fenced`, hint)
}

export async function writeFence(io: Io, directory: string, { message, hint }: DbError): Promise<void> {
  await writeText(io, `${directory}/${fenceFile}`, `${message}\n${hint}\n`)
  await io.disk.syncDirectory(directory)
}

/** Also raises the directory's versions, because the previous release ignores the fence. */
export async function fenceMember(io: Io, directory: string, reason: DbError): Promise<void> {
  await writeFence(io, directory, reason)
  await raiseVersions(io, directory)
}

const fenceTopic = 'fence'
type Broadcasts = Pick<SqlCluster, 'broadcast' | 'onBroadcast'>

async function stopForGood(io: Io, directory: string, reason: DbError, last?: () => Promise<unknown>): Promise<void> {
  await Promise.allSettled([writeFence(io, directory, reason)])
  await Promise.allSettled([last?.()])
  io.fatal(`${reason.message}. ${reason.hint}`, reason)
}

/** Lets the node that writes the archive fence this one. */
export function obeyFences(io: Io, directory: string, cluster: Broadcasts): void {
  cluster.onBroadcast(fenceTopic, ({ message, hint }: DbError) => stopForGood(io, directory, new Fenced(message, hint)))
}

/** Returns the action that stops this node and all other reachable members, once a standby has replaced them. */
export function fencePrimary(io: Io, directory: string, cluster?: Broadcasts): NonNullable<ArchiveOptions['fence']> {
  return (reason, confirm) =>
    stopForGood(io, directory, reason, async () => {
      await cluster?.broadcast(fenceTopic, { message: reason.message, hint: reason.hint })
      await confirm()
    })
}

export async function readReplaced(io: Io, directory: string): Promise<ReplacedCluster[]> {
  if (!(await io.disk.list(directory)).includes(replacedFile)) return []
  return JSON.parse(await readText(io, `${directory}/${replacedFile}`))
}

export async function writeReplaced(io: Io, directory: string, replaced: readonly ReplacedCluster[]): Promise<void> {
  const path = `${directory}/${replacedFile}`
  await writeText(io, `${path}.new`, JSON.stringify(replaced))
  await io.disk.syncDirectory(directory)
  await io.disk.rename(`${path}.new`, path)
  await io.disk.syncDirectory(directory)
}

export class Fencing {
  readonly #io: Io
  readonly #directory: string
  readonly #clusterId: string
  readonly #greeting: JoinOptions
  #replaced: readonly ReplacedCluster[] = []
  #notices: PeriodicTask | undefined

  /** @param greeting identifies this node in join requests */
  constructor(io: Io, directory: string, clusterId: string, greeting: JoinOptions) {
    this.#io = io
    this.#directory = directory
    this.#clusterId = clusterId
    this.#greeting = greeting
  }

  /** Fences this node and throws if one of the peers belongs to a cluster that replaced ours. */
  async probe(peers: readonly SeedAddress[]): Promise<void> {
    const io = this.#io
    this.#replaced = await readReplaced(io, this.#directory)
    const { promise, resolve } = Promise.withResolvers<DbError | undefined>()
    const verdict = waitAtMost(io.tasks, probeMs, promise)
    const ask = (peer: SeedAddress) =>
      askSeed(io, peer, this.#greeting).catch((error: unknown) => isFence(error) && resolve(error))
    void Promise.all(peers.map(ask)).then(() => resolve(undefined))
    const reason = await verdict
    if (reason === undefined) return
    await fenceMember(io, this.#directory, reason)
    throw reason
  }

  /** Handles a returning node's request. Throws if either side's cluster has been replaced by the other's. */
  async check({ cluster, replaces }: JoinRequest['attributes']): Promise<void> {
    if (this.#replaced.some((old) => old.cluster === cluster)) throw replacedBy(String(cluster), this.#clusterId)
    if (replaces !== this.#clusterId) return
    const reason = replacedBy(this.#clusterId, String(cluster))
    await fenceMember(this.#io, this.#directory, reason).finally(() => this.#io.fatal(reason.message, reason))
    throw reason
  }

  /** Shares the replaced clusters with the other members, and notifies their lost nodes. */
  start(membership: Membership): void {
    const notices = new PeriodicTask(this.#io, 'fencing of replaced clusters', notifyMs, () => this.#notify(membership))
    this.#notices = notices
    const learn = (value: unknown): void => {
      if (this.#replaced.length > 0 || value === undefined) return
      this.#replaced = value as ReplacedCluster[]
      writeReplaced(this.#io, this.#directory, this.#replaced).catch((error: Error) =>
        this.#io.log.warn('replaced-clusters-not-saved', { error: error.message }),
      )
      notices.runNow()
    }
    if (this.#replaced.length > 0) {
      membership.publish(gossipKey, this.#replaced as unknown as Json)
      notices.runNow()
    }
    learn(membership.info(gossipKey))
    membership.onInfo(({ key, value }) => key === gossipKey && learn(value))
  }

  stop(): void {
    void this.#notices?.stop()
  }

  async #notify(membership: Membership): Promise<void> {
    const isReused = ({ host, port }: SeedAddress): boolean =>
      membership.present.some((member) => member.host === host && member.peerPort === port)
    const notices = this.#replaced.flatMap(({ cluster, lost }) => {
      const greeting = { ...this.#greeting, attributes: { ...this.#greeting.attributes, replaces: cluster } }
      return lost.filter((address) => !isReused(address)).map((address) => askSeed(this.#io, address, greeting))
    })
    await Promise.allSettled(notices)
  }
}
