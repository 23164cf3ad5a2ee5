/**
 * The directories and ports of a host's stores. Store k has the directory DATA/store-k, and the HTTP and peer ports
 * k − 1 above the configured ones.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { defaultPeer, type ListenAddress, type NodeConfig } from '../../node/index.ts'
import { freePort } from '../server/free-port.ts'

export interface StorePlan {
  readonly number: number
  readonly config: NodeConfig
  /** The address at which other nodes reach the store. */
  readonly address: ListenAddress
}

/** More stores would run the default peer ports into the default PostgreSQL port. */
const maxAutomatic = 32

/** Throws if a single node is started on a directory of stores, where it would create an empty database beside them. */
export function refuseStores(data: string): void {
  const { length } = existingStores(data)
  if (length === 0) return
  throw new DbError('object_not_in_prerequisite_state', `the directory ${data} holds the stores of a supervisor`, {
    hint: `Start it with --processes ${length}.`,
  })
}

/** Returns the stores that exist, and new ones with the lowest unused numbers, in ascending order. */
export async function planStores(io: Io, config: NodeConfig): Promise<StorePlan[]> {
  const { data, http, peer = defaultPeer, advertise, capacity } = config
  const numbers = storeNumbers(config)
  checkPorts(config, numbers.at(-1)!)
  const plans: StorePlan[] = []
  for (const number of numbers) {
    const shifted = ({ host, port }: ListenAddress): ListenAddress => ({ host, port: port && port + number - 1 })
    const listen = { host: peer.host, port: shifted(peer).port || (await freePort(io.random, peer.host)) }
    const own: NodeConfig = {
      ...config,
      ...(number === numbers[0] ? {} : { init: undefined, nodeId: undefined }),
      data: join(data, `store-${number}`),
      http: shifted(http),
      peer: listen,
      advertise: advertise && shifted(advertise),
      capacity: Math.max(0.01, capacity / numbers.length),
    }
    plans.push({ number, config: own, address: own.advertise ?? listen })
  }
  return plans
}

export function hasJoined({ config }: StorePlan): boolean {
  return existsSync(join(config.data, 'NODE'))
}

function existingStores(data: string): number[] {
  if (!existsSync(data) || !statSync(data).isDirectory()) return []
  return readdirSync(data).flatMap((name) => (/^store-[1-9]\d*$/.test(name) ? Number(name.slice(6)) : []))
}

function storeNumbers({ data, processes, threads, standbyOf }: NodeConfig): number[] {
  if ((threads ?? 1) !== 1)
    throw new DbError('feature_not_supported', 'a store runs its statements on one thread', {
      hint: 'Remove --threads or --processes.',
    })
  if (standbyOf !== undefined)
    throw new DbError('feature_not_supported', 'a standby runs as one process', { hint: 'Remove --processes.' })
  if (['FORMAT', 'NODE'].some((name) => existsSync(join(data, name))))
    throw new DbError('object_not_in_prerequisite_state', `the directory ${data} holds the data of a single node`, {
      hint: `Remove --processes, or move its contents into ${join(data, 'store-1')}, which makes it a cluster member permanently.`,
    })
  const numbers = new Set(existingStores(data))
  const automatic = Math.max(numbers.size, Math.min(availableParallelism(), maxAutomatic))
  const count = typeof processes === 'number' ? processes : automatic
  if (count < numbers.size)
    throw new DbError('invalid_parameter_value', `the directory ${data} holds ${numbers.size} stores, not ${count}`, {
      hint: `Start with --processes ${numbers.size}. To remove a store, decommission its node and then delete its directory.`,
    })
  for (let number = 1; numbers.size < count; number++) numbers.add(number)
  return [...numbers].sort((a, b) => a - b)
}

function checkPorts({ pg, http, peer = defaultPeer }: NodeConfig, span: number): void {
  const ranges = [
    { option: '--pg', first: pg.port, last: pg.port },
    { option: '--http', first: http.port, last: http.port + span - 1 },
    { option: '--peer', first: peer.port, last: peer.port + span - 1 },
  ].filter(({ first }) => first !== 0)
  for (const range of ranges.toReversed()) {
    const { option, first, last } = range
    const other = ranges.find((other) => other !== range && other.first <= last && first <= other.last)
    if (other === undefined && last <= 65_535) continue
    const problem = other === undefined ? 'exceed 65535' : `overlap those of ${other.option}`
    throw new DbError('invalid_parameter_value', `the ports ${first} to ${last} of ${option} ${problem}`, {
      hint: `Give --http and --peer ${span} consecutive free ports each.`,
    })
  }
}
