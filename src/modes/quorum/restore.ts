/**
 * Restores quorum tables from a backup. Replicas ignore timestamps below their floor, so the backup's records are merged
 * here and the live rows are written again. A pass merges as many token ranges as fit in memory.
 */
import { EntryReader, type RestoreStep, readSteps } from '../../backup/index.ts'
import { knobs } from '../../base/index.ts'
import {
  afterRanges,
  cellPart,
  counterValue,
  decodeRecord,
  increment,
  insertion,
  isLiveAt,
  keyName,
  type Mutation,
  mergeEncoded,
  noBytes,
  partitionKeyOf,
  type RowRecord,
  rangeCount,
  rangeOf,
  replayed,
  replicasOf,
  rowSpace,
  tableOf,
  tableSpan,
  update,
} from '../../replication/quorum/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { TableRestore, TableRestorer } from '../../sql/methods/table-restorer.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { quorumSession } from './quorum-session.ts'
import { replicasOfTable } from './quorum-table.ts'
import { type RecordTranslator, recordTranslator } from './restored-references.ts'

/** The heap that a merged record needs besides its bytes. */
const recordOverhead = 256

/** Identifies one token range of one table. */
const sliceOf = (key: Uint8Array): number => tableOf(key) * rangeCount + rangeOf(key)

/** Records by `keyName`. */
type Records = Map<string, Uint8Array>

export const quorumRestore: TableRestorer['restore'] = {
  copyRows: (session, restore) => awaited(session, copyRows(session, restore)),
}

async function copyRows(session: DdlContext, restore: TableRestore): Promise<void> {
  const { quorum } = quorumSession(session)
  const { io } = session.database
  for (const table of restore.relations) await quorum.loadRing(replicasOfTable(table))
  const translators = new Map(
    restore.relations.map((table) => [table.storage, recordTranslator(session.types, restore, table)]),
  )
  for (const { slices, steps } of await planPasses(restore, io.tasks.heapBytes / 8)) {
    const records: Records = new Map()
    for await (const { bytes, until } of readSteps(restore.repository, steps, ['quorum'])) {
      for (const entry = new EntryReader(bytes); entry.next();) {
        if (entry.timestamp > until || !slices.has(sliceOf(entry.key))) continue
        const name = keyName(entry.key)
        records.set(name, mergeEncoded(records.get(name) ?? noBytes, new Uint8Array(entry.value!)))
      }
      await restore.progress(0)
    }
    for (const { mutations, rows } of liveRows(records, restore.storages, translators, io.clock.wallMicros())) {
      await quorum.node.writes.write(mutations, 'quorum', 0)
      await restore.progress(rows)
    }
  }
}

/** Groups adjacent slices up to the budget, each group with the parts that may hold its records. */
async function planPasses({ repository, plan, relations, progress }: TableRestore, budget: number) {
  const tables = new Set(relations.map(({ storage }) => storage))
  const sizes = new Map<number, number>()
  const parts: { step: RestoreStep; first: number; last: number }[] = []
  for await (const { bytes, ...step } of readSteps(repository, plan.steps, ['quorum'])) {
    let [first, last] = [Number.POSITIVE_INFINITY, -1]
    for (const entry = new EntryReader(bytes); entry.next();) {
      if (!tables.has(tableOf(entry.key))) continue
      const slice = sliceOf(entry.key)
      sizes.set(slice, (sizes.get(slice) ?? 0) + entry.key.length + entry.value!.length + recordOverhead)
      first = Math.min(first, slice)
      last = Math.max(last, slice)
    }
    parts.push({ step, first, last })
    await progress(0)
  }
  const groups: number[][] = []
  let used = 0
  for (const [slice, size] of [...sizes].sort(([a], [b]) => a - b)) {
    if (groups.length === 0 || used + size > budget) {
      groups.push([])
      used = 0
    }
    groups.at(-1)!.push(slice)
    used += size
  }
  return groups.map((slices) => ({
    slices: new Set(slices),
    steps: parts.filter(({ first, last }) => first <= slices.at(-1)! && last >= slices[0]).map(({ step }) => step),
  }))
}

function* liveRows(
  records: Records,
  storages: ReadonlyMap<number, number>,
  translators: ReadonlyMap<number, RecordTranslator | undefined>,
  nowMicros: number,
) {
  let batch = { mutations: [] as Mutation[], rows: 0 }
  for (const [name, bytes] of records) {
    const key = Buffer.from(name, 'latin1')
    const partition = partitionKeyOf(key)
    const ranges = decodeRecord((partition && records.get(keyName(partition))) ?? noBytes).parts
    const record = replayed(afterRanges(ranges, key, decodeRecord(bytes)))
    if (!isLiveAt(record, nowMicros)) continue
    const row = translators.get(tableOf(key))?.(record) ?? record
    key.set(tableSpan(rowSpace, replicasOf(key), storages.get(tableOf(key))!).start)
    batch.mutations.push(insertion(key, row.cells!, record.expires && record.expires - nowMicros))
    if (row.parts.length > 0) batch.mutations.push(updateOf(key, row))
    batch.rows++
    if (batch.mutations.length < knobs.quorumRestoreMutations) continue
    yield batch
    batch = { mutations: [], rows: 0 }
  }
  if (batch.rows > 0) yield batch
}

/** Returns one UPDATE with the effect of all those since the row's INSERT. */
function updateOf(key: Uint8Array, { parts }: RowRecord): Mutation {
  const sums = new Map<number, bigint>()
  for (const part of parts)
    if (part.kind !== cellPart) sums.set(part.column, (sums.get(part.column) ?? 0n) + counterValue(part))
  const increments = [...sums].map(([column, sum]) => increment(column, sum, 0, 0))
  return update(key, [...parts.filter(({ kind }) => kind === cellPart), ...increments])
}
