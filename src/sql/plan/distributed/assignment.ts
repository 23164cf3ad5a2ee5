/** Divides a table among the nodes that hold its replicas, and finds the rows of other tables that join each share. */
import { knobs } from '../../../base/index.ts'
import { prefixEnd, type Span } from '../../../storage/index.ts'
import type { BindContext } from '../../bind/context.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { present, storageSpan } from '../../execute/tables.ts'
import type { FragmentWorkers, ReplicatedSpan } from '../../ports/cluster.ts'
import type { Type } from '../../types/type.ts'

export interface Share {
  readonly node: number
  /** Sorted and disjoint. */
  readonly spans: readonly Span[]
  /** Of the table's bytes. */
  readonly fraction: number
}

const weightOf = (part: ReplicatedSpan): number => part.bytes || 1

/**
 * Gives each partition to one of its live replicas, so that the bytes are even. Undefined if a partition has none.
 * If this node has worker threads, every node gets a share for each of them.
 * @param keyType of the first key column, if all rows with one value of it must lie in one share
 */
export function divide(
  { hosts, planning }: BindContext,
  storages: readonly number[],
  keyType?: Type,
): Share[] | undefined {
  const parts = storages.flatMap((storage) => hosts!.replicasOver(storageSpan(storage)))
  if (parts.some(({ nodes }) => nodes.length === 0)) return undefined
  const workers = planning?.parallel === false ? undefined : hosts!.workers
  const isHeld = ({ nodes }: ReplicatedSpan): boolean => nodes.includes(hosts!.nodeId)
  const isOwn = workers !== undefined && parts.length === 1 && isHeld(parts[0])
  const total = parts.reduce((sum, part) => sum + weightOf(part), 0)
  return [...(isOwn ? new Map([[hosts!.nodeId, parts]]) : byNode(parts))].flatMap(([node, own]) =>
    (workers === undefined ? [own] : byThread(workers, own, isHeld)).map((spans) => {
      const fraction = spans.reduce((sum, span) => sum + weightOf(span), 0) / total
      return { node, spans: merged(keyType === undefined ? spans : atWholeValues(keyType, spans)), fraction }
    }),
  )
}

/** Only a partition that this node holds can be split, because its keys are known here. */
function byThread(
  workers: FragmentWorkers,
  parts: readonly ReplicatedSpan[],
  isHeld: (part: ReplicatedSpan) => boolean,
): ReplicatedSpan[][] {
  const threads = Array.from({ length: workers.count }, () => ({ spans: [] as ReplicatedSpan[], bytes: 0 }))
  const splits = parts.length < knobs.wholePartitionsPerThread * workers.count
  const pieces = parts.flatMap((part) =>
    (splits && isHeld(part) ? workers.hosts.replicasOver(part) : [part]).map((piece, _, all) => ({
      ...piece,
      bytes: weightOf(part) / all.length,
    })),
  )
  for (const piece of pieces.toSorted((a, b) => b.bytes - a.bytes)) {
    const idlest = threads.reduce((a, b) => (b.bytes < a.bytes ? b : a))
    idlest.spans.push(piece)
    idlest.bytes += piece.bytes
  }
  return threads.map(({ spans }) => spans).filter((spans) => spans.length > 0)
}

function byNode(parts: readonly ReplicatedSpan[]): Map<number, ReplicatedSpan[]> {
  const loads = new Map<number, number>()
  const loadOf = (node: number): number => loads.get(node) ?? 0
  const owners = new Map<ReplicatedSpan, number>()
  const give = (part: ReplicatedSpan, node: number): void => {
    const before = owners.get(part)
    if (before !== undefined) loads.set(before, loadOf(before) - weightOf(part))
    owners.set(part, node)
    loads.set(node, loadOf(node) + weightOf(part))
  }
  const idlest = ({ nodes }: ReplicatedSpan): number => nodes.reduce((a, b) => (loadOf(b) < loadOf(a) ? b : a))
  for (const part of parts.toSorted((a, b) => b.bytes - a.bytes)) give(part, idlest(part))
  // Early choices were blind to later ones. A move that merely swaps two loads may open the way for a real gain.
  for (let round = 0; round < 8; round++)
    for (const part of parts) {
      const gap = loadOf(owners.get(part)!) - loadOf(idlest(part))
      if (gap > weightOf(part) * (round < 6 ? 0.75 : 1)) give(part, idlest(part))
    }
  return Map.groupBy(parts, (part) => owners.get(part)!)
}

export function merged(spans: readonly Span[]): Span[] {
  const out: Span[] = []
  for (const { start, end } of spans.toSorted((a, b) => Buffer.compare(a.start, b.start))) {
    const last = out.at(-1)
    if (last === undefined || Buffer.compare(last.end!, start) < 0) out.push({ start, end })
    else if (Buffer.compare(last.end!, end!) < 0) out[out.length - 1] = { start: last.start, end }
  }
  return out
}

/** Returns a boundary key up to the end of its first column, or undefined if it ends before the column does. */
function firstColumn(type: Type, key: Uint8Array): Uint8Array | undefined {
  // The padding ends the search for a terminator that a shortened key lacks.
  const end = key[4] === present ? type.skipKey(Buffer.concat([key, Buffer.alloc(32)]), 5) : Number.POSITIVE_INFINITY
  return end <= key.length ? key.subarray(0, end) : undefined
}

/** Moves each bound back to the first row with its value of the first key column. */
function atWholeValues(type: Type, spans: readonly Span[]): Span[] {
  return spans
    .map(({ start, end }) => ({ start: firstColumn(type, start) ?? start, end: firstColumn(type, end!) ?? end! }))
    .filter(({ start, end }) => Buffer.compare(start, end) < 0)
}

/** Returns spans of another table that hold at least the rows that join those of the given spans. */
export type Alignment = (spans: readonly Span[]) => Span[]

/** For two tables that are joined on the first columns of their primary keys, which have the same type and order. */
export function byKeyPrefix(type: Type, storage: number): Alignment {
  const whole = storageSpan(storage)
  const prefix = (key: Uint8Array): Uint8Array | undefined => {
    const own = firstColumn(type, key)
    return own && translated(own)
  }
  const translated = (key: Uint8Array): Uint8Array => Buffer.concat([whole.start.subarray(0, 4), key.subarray(4)])
  return (spans) =>
    merged(
      spans.map(({ start, end }) => {
        const last = prefix(end!)
        const isTableEnd = Buffer.compare(end!.subarray(0, 4), start.subarray(0, 4)) !== 0
        return {
          start: prefix(start) ?? translated(start),
          end: isTableEnd ? whole.end : last ? prefixEnd(last) : translated(end!),
        }
      }),
    )
}

/** For two tables that are joined on their partition keys. Undefined unless their partitions have the same bounds. */
export function byPartition(catalog: Catalog, from: RelationDescriptor, to: RelationDescriptor): Alignment | undefined {
  const partsOf = (table: RelationDescriptor): Map<string, RelationDescriptor> =>
    new Map(
      table
        .partitioning!.parts.map((oid) => catalog.relationOf(oid))
        .map((part) => [JSON.stringify(part.partitionOf!.bound), part]),
    )
  const [ours, theirs] = [partsOf(from), partsOf(to)]
  const isFlat = [...ours.values(), ...theirs.values()].every((part) => part.partitioning === undefined)
  if (!isFlat || ours.size !== theirs.size || [...ours.keys()].some((bound) => !theirs.has(bound))) return undefined
  const pairs = Array.from(ours, ([bound, part]) => [
    storageSpan(part.storage),
    storageSpan(theirs.get(bound)!.storage),
  ])
  const touches = (a: Span, b: Span): boolean =>
    Buffer.compare(a.start, b.end!) < 0 && Buffer.compare(b.start, a.end!) < 0
  return (spans) => merged(pairs.flatMap(([own, other]) => (spans.some((span) => touches(span, own)) ? [other] : [])))
}
