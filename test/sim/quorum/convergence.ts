/** Inspects the replicas directly, because a read through SQL would repair them. */

import { storageIds } from '../../../src/base/index.ts'
import { decodeRecord, rangeOf, rowSpace, spaceSpan } from '../../../src/replication/quorum/index.ts'
import { entryAt, scanLocal } from '../../../src/replication/quorum/local-scan.ts'
import { tombstonesIn } from '../../../src/replication/quorum/tombstones.ts'
import { storageEnd } from '../../../src/transaction/transaction.ts'
import type { Violation } from '../history.ts'
import type { SimNode, SimNodes } from '../swarm/sim-nodes.ts'
import { violation } from './checkers.ts'
import type { Plan } from './plan.ts'

const outbox = { start: storageEnd(storageIds.quorumOutbox - 1), end: storageEnd(storageIds.quorumOutbox) }
const quorumOf = ({ opened }: SimNode) => opened!.quorum.node

/** Returns the reasons why the cluster has not converged yet. */
export async function unconverged(nodes: SimNodes, { replicas, replicaChanges }: Plan): Promise<Violation[]> {
  const members = nodes.members()
  const down = members.find((node) => !nodes.alive().includes(node))
  if (down !== undefined) return [violation('node-down', `node ${down.id} has not started`)]
  const rings = members.map((node) =>
    quorumOf(node)
      .rings.toSorted((a, b) => a.replicas - b.replicas)
      .map(({ state }) => state),
  )
  const ids = String(members.map(({ id }) => id).sort((a, b) => a - b))
  const names = rings.map((states) =>
    states.map((s) => `epoch ${s.epoch} on ${s.nodes.map(({ id }) => id)}`).join('; '),
  )
  if (
    new Set(names).size > 1 ||
    rings.flat().some((s) => s.next !== undefined || `${s.nodes.map(({ id }) => id)}` !== ids)
  )
    return [violation('ring-unsettled', `nodes ${ids} have ${names.join(' | ')}`)]

  const wanted = Math.min(members.length, replicaChanges.at(-1) ?? replicas)
  const resized = rings[0].filter(({ fork, owners }) => fork && owners.every(({ length }) => length === wanted))
  if (replicaChanges.some((count) => count !== replicas) && resized.length !== 2)
    return [violation('ring-unsettled', `${resized.length} of 2 tables have ${wanted} replicas`)]

  const found = new Map<string, string>()
  const copies = new Map<string, Map<number, string>>()
  for (const node of members) {
    const { replica, hints } = quorumOf(node)
    if (hints.backlog.size > 0) found.set('hints-remain', `node ${node.id} has hints for ${[...hints.backlog.keys()]}`)
    await scanLocal(replica, spaceSpan(rowSpace), {}, (batch, i) => {
      const { key, record } = entryAt(batch, i)
      const name = Buffer.from(key).toString('hex')
      copies.set(name, (copies.get(name) ?? new Map()).set(node.id, Buffer.from(record).toString('hex')))
      if (tombstonesIn(decodeRecord(record)) > 0) found.set('tombstones-remain', `node ${node.id} has one at ${name}`)
      return true
    })
    for (const { id, tombstones } of replica.tables.values())
      if (tombstones !== 0) found.set('tombstones-remain', `node ${node.id} counts ${tombstones} in table ${id}`)
  }
  for (const [name, records] of copies) {
    const key = Buffer.from(name, 'hex')
    const { owners } = quorumOf(members[0]).replica.ringOf(key)!.of(rangeOf(key))
    if (records.size !== owners.length || !owners.every((id) => records.has(id)) || new Set(records.values()).size > 1)
      found.set('replicas-differ', `key ${name} belongs on ${owners}: ${JSON.stringify([...records])}`)
  }
  if (found.size === 0)
    await members[0].opened!.opened.store.scan(
      outbox,
      () => void found.set('outbox-remains', 'an entry is undelivered'),
    )
  return [...found].map(([kind, message]) => violation(kind, message))
}
