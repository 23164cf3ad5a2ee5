/** Closes a table's holes from the messages that the broker still has, for origins that no live peer covers. */

import { DbError } from '../../base/index.ts'
import {
  type Delivery,
  entryOf,
  type Link,
  type LogMessage,
  schemaMismatch,
  sectionsOf,
} from '../../replication/stream/index.ts'
import { type ApplyBatch, TableFailure } from './apply-batch.ts'
import type { LogApplier } from './log-applier.ts'
import type { Replica } from './replica.ts'

/** The topic counts as read to its end after this long without a message. */
const idleMs = 2_000

/** Throws TableFailure. */
export async function replayTable(
  replica: Replica,
  applier: LogApplier,
  link: Link,
  name: string,
  origins: readonly number[],
): Promise<void> {
  const { oid } = replica.progress.table(name)
  const isOpen = (origin: number): boolean => entryOf(replica.progress.table(name).holes, origin) > 0
  /** By origin: the number of parts of a large commit that have been merged in order. */
  const parts = new Map<number, number>()
  const merge = async (batch: ApplyBatch, deliveries: readonly Delivery[]): Promise<Map<number, number>> => {
    const counts = new Map(parts)
    for (const { origin, message } of batch.progress.table(name).oid === oid ? deliveries : []) {
      const { covered, holes } = batch.progress.table(name)
      const from = entryOf(covered, origin)
      if (entryOf(holes, origin) === 0 || message.timestamp <= from) continue
      await mergeSections(batch, applier, name, origin, message)
      if (message.previous > from || (message.part > 0 && message.part !== counts.get(origin))) continue
      counts.set(origin, message.more ? message.part + 1 : 0)
      if (!message.more) batch.progress.cover(name, [origin, message.timestamp])
    }
    return counts
  }
  const lastOffset = replica.progress.offset ?? Number.POSITIVE_INFINITY
  const reader = await link.readChanges(undefined)
  try {
    for (let offset = -1; offset < lastOffset && origins.some(isOpen);) {
      const next = await Promise.race([reader.next(), link.scope.sleep(idleMs).then(() => undefined)])
      if (next === undefined) return
      offset = next.offset
      const wanted = next.deliveries.filter(({ origin }) => origins.includes(origin))
      for (const [origin, count] of await replica.change((batch) => merge(batch, wanted))) parts.set(origin, count)
    }
  } finally {
    reader.close()
  }
}

async function mergeSections(
  batch: ApplyBatch,
  applier: LogApplier,
  name: string,
  origin: number,
  message: LogMessage,
): Promise<void> {
  for (const section of sectionsOf(message)) {
    if (section.states.length === 0) continue
    const header = applier.header(section.header)
    if (header.name !== name) continue
    const merger = (await batch.open(name))!
    const mismatch = schemaMismatch(merger.table.header, header)
    if (mismatch !== undefined) throw new TableFailure(name, new DbError('datatype_mismatch', mismatch))
    await batch.addSection(merger, origin, section, header, message.floor)
  }
}
