/**
 * Decides whether a node without an identity founds a cluster or joins one. Failing to find a cluster never founds one.
 *
 *   no seeds                       found, unless the members of a cluster are dialling this address
 *   the first seed is this node    found once every other seed has said that it has no cluster; join if one has
 *   otherwise                      join
 */
import { DbError } from '../../base/index.ts'
import { drawToken } from '../../cluster/index.ts'
import { type Io, sleep } from '../../io/index.ts'
import {
  askSeed,
  isFinalRefusal,
  type JoinOptions,
  type JoinReply,
  joinCluster,
  PeerServer,
  type SeedAddress,
} from '../../wire/index.ts'

const unjoined = 'this node has no cluster yet'
const askMs = 250

export interface FoundingOptions {
  readonly io: Io
  readonly peer: SeedAddress
  readonly seeds: readonly SeedAddress[]
  /** How long a node without seeds listens for an existing cluster before it founds one. Default 0. */
  readonly foundingWaitMs?: number
}

/** Returns the admission to an existing cluster, or undefined if this node is to found one. */
export async function findCluster(options: FoundingOptions, joining: JoinOptions): Promise<JoinReply | undefined> {
  const { io, peer, seeds, foundingWaitMs = 0 } = options
  const others = seeds.filter(({ host, port }) => host !== joining.host || port !== joining.port)
  if (seeds.length === 0 && (foundingWaitMs === 0 || peer.port === 0)) return undefined
  // Only a node that is among the seeds is asked by them.
  if (seeds.length > 0 && (others.length === seeds.length || others.length === 0))
    return joinCluster(io, seeds, joining)
  const listener = await PeerServer.start({
    ...peer,
    io,
    certificates: joining.certificates,
    insecure: joining.insecure,
    identity: { clusterId: drawToken(io), nodeId: 1, token: joining.token, incarnation: 1 },
    join: () => Promise.reject(new DbError('cannot_connect_now', unjoined)),
  })
  try {
    if (seeds.length > 0) return await askOthers(io, others, seeds[0] !== others[0], joining)
    await sleep(io.tasks, foundingWaitMs)
    if (!listener.stats().refused.cluster) return undefined
    throw new DbError(
      'object_not_in_prerequisite_state',
      `this node would found a second cluster: the members of another expect a node at ${joining.host}:${joining.port}`,
      {
        hint: 'Check --data. If the directory was lost, add --join with the address of a member, then decommission the former node id.',
      },
    )
  } finally {
    await listener.close()
  }
}

/** Waits for as long as it takes: a silent seed may hold the cluster's data. */
async function askOthers(
  io: Io,
  others: readonly SeedAddress[],
  isFirst: boolean,
  joining: JoinOptions,
): Promise<JoinReply | undefined> {
  for (let reported = ''; ; await sleep(io.tasks, askMs)) {
    const awaited: string[] = []
    for (const seed of others) {
      try {
        return await askSeed(io, seed, joining)
      } catch (error) {
        if (isFinalRefusal(error)) throw error
        const { message } = error as DbError
        if (message !== unjoined || !isFirst) awaited.push(`${seed.host}:${seed.port}: ${message}`)
      }
    }
    if (awaited.length === 0) return undefined
    if (reported !== String(awaited)) io.log.info('waiting-for-seeds', { seeds: awaited })
    reported = String(awaited)
  }
}
