/** Merges the survivors' quorum tables and event stores, which replicate without Raft, into the new node. */
import { logStreams, maxTimestamp, nodeLocalSpaces } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import { answerSync, openEventStore, syncWith } from '../../events/store/index.ts'
import type { Io } from '../../io/index.ts'
import { firstRing, Ring, rangeCount, rangeOf } from '../../replication/quorum/index.ts'
import { active } from '../../replication/quorum/range-states.ts'
import { QuorumReplica } from '../../replication/quorum/replica.ts'
import type { CommitLog, Engine } from '../../storage/index.ts'
import { openNodeMaps } from '../events/event-databases.ts'
import { copySpan } from './copy-rows.ts'
import type { Survivor } from './survivor.ts'

interface Target {
  readonly log: CommitLog
  readonly engine: Engine
}

export function openQuorumReplicas(io: Io, survivors: readonly Survivor[]): Promise<QuorumReplica[]> {
  return Promise.all(survivors.map(({ identity, engine, log }) => QuorumReplica.open(io, identity.nodeId, engine, log)))
}

/** Returns the share of a ring's token ranges that no survivor holds. */
export function lostShare(replicas: readonly QuorumReplica[], replicaCount: number, table: number): number {
  const states = replicas.flatMap(
    ({ keyspaces }) => (keyspaces.get(table) ?? keyspaces.get(replicaCount))?.states ?? [],
  )
  let lost = 0
  for (let range = 0; range < rangeCount; range++) if (!states.some(({ status }) => status[range] === active)) lost++
  return lost / rangeCount
}

/** Returns the new rings, in which node 1 owns every range. */
export async function mergeQuorumTables(io: Io, sources: readonly QuorumReplica[], to: Target): Promise<Ring[]> {
  const target = await QuorumReplica.open(io, 1, to.engine, to.log)
  for (const replicas of new Set(
    sources.flatMap(({ keyspaces }) =>
      [...keyspaces.values()].map(({ ring }) => ring.state.fork?.parent ?? ring.replicas),
    ),
  ))
    await target.adopt(new Ring(firstRing(replicas, [{ id: 1, weight: 1, locality: {} }])))
  for (const source of sources)
    for (const { span } of source.tables.values()) {
      // Rows of a range that has moved away may have been deleted since.
      const isOwned = ({ key }: { key: Uint8Array }) => source.keyspaceOf(key)?.states.status[rangeOf(key)] === active
      await copySpan(io, source.engine, span, maxTimestamp, (entries) =>
        target.merge(undefined, 'repair', entries.filter(isOwned)),
      )
    }
  return [...target.keyspaces.values()].map(({ ring }) => ring)
}

/** Copies the first survivor's stores with their views and positions, and syncs the others' events into them. */
export async function mergeEventStores(io: Io, [first, ...others]: readonly Survivor[], to: Target): Promise<void> {
  await openNodeMaps(io, first.log, first.engine)
  await copyEventSpace(io, first.engine, to)
  const maps = await openNodeMaps(io, to.log, to.engine)
  const register = await maps.map('register')
  const everything = { from: new Uint8Array(0), to: Uint8Array.of(255), limit: Number.MAX_SAFE_INTEGER }
  for (const { log, engine } of others) {
    const theirs = await openNodeMaps(io, log, engine)
    const known = new Set((await register.scan(everything)).map(({ key }) => Buffer.from(key).toString()))
    for (const entry of await (await theirs.map('register')).scan(everything)) {
      const name = Buffer.from(entry.key).toString()
      if (!known.has(name)) await register.write([entry])
      const open = async (from: typeof maps) =>
        openEventStore({ name, map: await from.map(`events/${name}`), clock: io.clock, random: io.random })
      const [source, target] = [await open(theirs), await open(maps)]
      await syncWith(target, (request) => answerSync(source, request))
      await Promise.all([source.close(), target.close()])
    }
  }
}

async function copyEventSpace(io: Io, from: Engine, { log, engine }: Target): Promise<void> {
  const bound = (space: number) => Uint8Array.of(0, 0, 0, 0, space)
  const span = { start: bound(nodeLocalSpaces.events), end: bound(nodeLocalSpaces.events + 1) }
  const stream = logStreams.events
  await copySpan(io, from, span, maxTimestamp, async (entries) => {
    const set = new WriteSetBuilder()
    for (const { key, record } of entries) set.put(key, record)
    const index = log.lastIndex(stream) + 1
    const payload = set.finish(index)
    await new Promise<void>((durable) => log.append({ stream, index, term: 1, transactionId: 0, payload }, durable))
    if (engine.stalled) await engine.unstalled()
    engine.apply(payload, stream, index)
  })
}
