/**
 * Checkpoint sync and anti-entropy. A peer sends the checksums of its key ranges, and the donor returns its rows for the
 * ranges that differ. Each request stands alone and has a bounded size, so the donor keeps no state.
 */
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import {
  absentRow,
  entryOf,
  join,
  type Link,
  parseHeader,
  type Response,
  StateReader,
  sameVersion,
  schemaMismatch,
  type Vector,
  withEntry,
  writeState,
} from '../../replication/stream/index.ts'
import type { Transaction } from '../../transaction/index.ts'
import { type ApplyBatch, TableFailure } from './apply-batch.ts'
import type { Replica } from './replica.ts'
import type { Incoming } from './row-merger.ts'
import type { StreamTable } from './stream-table.ts'
import { type Range, type RangeRow, rangeChecksum, readRange } from './table-ranges.ts'

const ownRange = { rows: 256, bytes: 128 * 1024 }
const donorRange = { rows: 2048, bytes: 512 * 1024 }
const requestMs = 10_000
const quickMicros = 1_000_000

/** Keys are in base64. */
export interface PageRequest {
  readonly name: string
  readonly after: string
  /** Consecutive ranges. The last may have no end. */
  readonly ranges: readonly { readonly end?: string | undefined; readonly checksum: string }[]
}

interface PageResponse {
  /** Undefined if the donor lacks the table. */
  readonly header?: string | undefined
  /** These describe the donor before it read the rows. */
  readonly coverage: Vector
  readonly floor: Vector
  readonly hasPurged?: boolean | undefined
  readonly generation: Timestamp
  /** The indexes of the ranges whose rows are in the payload. */
  readonly differing: readonly number[]
  /** The last key that the response covers; undefined at the end of the table. */
  readonly end?: string | undefined
}

const toText = (key: Uint8Array | undefined): string | undefined => key && Buffer.from(key).toString('base64')
const toKey = (text: string | undefined): Uint8Array | undefined =>
  text === undefined ? undefined : Buffer.from(text, 'base64')

export async function servePage(replica: Replica, request: PageRequest): Promise<Response<PageResponse>> {
  await replica.log.flush()
  const describe = (): Pick<PageResponse, 'coverage' | 'floor' | 'hasPurged' | 'generation'> => ({
    coverage: replica.coverage(request.name),
    floor: replica.progress.table(request.name).floor,
    hasPurged: replica.progress.table(request.name).hasPurged,
    generation: replica.progress.generation,
  })
  const page = await replica.read(request.name, async (tx, table) => {
    const described = describe()
    tx.startStatement()
    const out = new ByteWriter(4096)
    const differing: number[] = []
    let end = toKey(request.after)
    for (const [i, asked] of request.ranges.entries()) {
      const range = await readRange(tx, table, replica.log.id, [end!, toKey(asked.end)], donorRange)
      end = range.end
      if (range.truncated || rangeChecksum(range) !== asked.checksum) {
        differing.push(i)
        for (const row of range.rows) writeRow(out, row, table, replica.log.id)
      }
      if (range.truncated || out.length >= donorRange.bytes) break
      await replica.database.io.scheduler.pace('stream checkpoint')
    }
    return { body: { ...described, header: table.headerText, differing, end: toText(end) }, payload: out.bytes }
  })
  return page ?? { body: { ...describe(), differing: [] } }
}

/** A damaged row is sent without versions, which tells the receiver to leave its own alone. */
function writeRow(
  out: ByteWriter,
  { key, checksum, state, damaged }: RangeRow,
  table: StreamTable,
  self: number,
): void {
  out.block(key)
  out.text(checksum)
  writeState(out, damaged ? absentRow : state, self, table.header.columns)
}

export interface PullOptions {
  readonly link: Link
  readonly donor: number
  readonly name: string
  /** For anti-entropy: returns false for a state that a log is still to deliver. Coverage then stays as it is. */
  readonly accepts?: (vector: Vector) => boolean
  /** Merges rows outside the batches of the log, for a table that may be slow. */
  readonly aside?: boolean
  readonly onPage?: (rows: number) => void
}

/** Merges a donor's table into this peer's. Returns the number of rows changed, or undefined without a response. Throws TableFailure. */
export async function pullTable(replica: Replica, options: PullOptions): Promise<number | undefined> {
  const { link, donor, name, accepts } = options
  const oid = replica.tables.get(name)?.descriptor.oid
  let first: PageResponse | undefined
  let changed = 0
  let count = 1
  for (let after: string | undefined = ''; after !== undefined;) {
    const from: string = after
    const own = await replica.read(name, (tx, table) => readOwn(tx, table, replica, toKey(from)!, count))
    if (own === undefined) return undefined
    const ranges = own.ranges.map((range) => ({ end: toText(range.end), checksum: rangeChecksum(range) }))
    const response = await link.request<PageResponse>(donor, 'page', { name, after: from, ranges }, requestMs)
    if (response === undefined) return undefined
    const page: PageResponse = response.body
    // The donor's table was dropped meanwhile.
    if (first !== undefined && page.header === undefined) return undefined
    const incoming = differences(own.table, own.ranges, response, donor, replica.log.id)
    const isFirst = first === undefined
    first ??= page
    if (options.aside) changed += await mergeAside(replica, name, oid, incoming)
    changed += await replica.change(async (batch) => {
      const { paused, covered, oid: current } = batch.progress.table(name)
      if (current !== oid) return 0
      // The log applies again from here on, so that the hole stops growing.
      if (isFirst && accepts === undefined && paused.length > 0)
        batch.progress.update(name, {
          paused: paused.filter((id) => entryOf(page.coverage, id) <= entryOf(covered, id)),
        })
      return incoming.length === 0 || options.aside ? 0 : mergeInto(batch, name, incoming, accepts)
    })
    options.onPage?.(incoming.length)
    count =
      page.end === ranges[ranges.length - 1].end ? Math.min(knobs.maxCheckpointRanges, 2 * count) : Math.ceil(count / 2)
    after = page.end
  }
  if (accepts === undefined) await complete(replica, options, oid, first!)
  return changed
}

/** Returns the number of rows changed. */
async function mergeInto(
  batch: ApplyBatch,
  name: string,
  rows: readonly Difference[],
  accepts?: PullOptions['accepts'],
): Promise<number> {
  const merger = (await batch.open(name))!
  for (const { suffix, ...one } of rows) {
    const flushing =
      accepts?.(one.state.vector) !== false && batch.add(merger, { ...one, key: merger.table.rowKey(suffix) })
    if (flushing) await flushing
  }
  await batch.flush(merger)
  return merger.changed
}

/** Starts with one row per transaction, and doubles that while it is quick, so that a slow trigger still makes progress. */
async function mergeAside(
  replica: Replica,
  name: string,
  oid: number | undefined,
  rows: readonly Difference[],
): Promise<number> {
  const { clock } = replica.database.io
  let total = 0
  for (let at = 0, count = 1; at < rows.length;) {
    const began = clock.monotonicMicros()
    let changed = 0
    await replica.mergeAside(async (batch) => {
      changed = batch.progress.table(name).oid === oid ? await mergeInto(batch, name, rows.slice(at, at + count)) : 0
    })
    total += changed
    at += count
    if (clock.monotonicMicros() - began < quickMicros) count *= 2
  }
  return total
}

async function complete(
  replica: Replica,
  { donor, name }: PullOptions,
  oid: number | undefined,
  first: PageResponse,
): Promise<void> {
  await replica.change(async ({ progress }) => {
    const { floor, pulled, oid: current } = progress.table(name)
    if (current !== oid) return
    progress.update(name, { floor: join(floor, first.floor), pulled: withEntry(pulled, donor, first.generation) })
    if (first.hasPurged) progress.update(name, { hasPurged: true })
    progress.cover(name, first.coverage)
  })
}

async function readOwn(
  tx: Transaction,
  table: StreamTable,
  replica: Replica,
  from: Uint8Array,
  count: number,
): Promise<{ table: StreamTable; ranges: Range[] }> {
  const ranges: Range[] = []
  for (
    let after: Uint8Array | undefined = from;
    after !== undefined && ranges.length < count;
    after = ranges.at(-1)!.end
  ) {
    ranges.push(await readRange(tx, table, replica.log.id, [after, undefined], ownRange))
    await replica.database.io.scheduler.pace('stream checkpoint')
  }
  return { table, ranges }
}

type Difference = Incoming & { readonly suffix: Uint8Array }

/** Returns the states to merge: the donor's differing rows, and an empty state for each row that it lacks. */
function differences(
  table: StreamTable,
  ranges: readonly Range[],
  { body, payload }: Response<PageResponse>,
  donor: number,
  self: number,
): Difference[] {
  if (body.header === undefined) return []
  const header = parseHeader(body.header)
  const mismatch = schemaMismatch(table.header, header)
  if (mismatch !== undefined) throw new TableFailure(header.name, new DbError('datatype_mismatch', mismatch))
  const sameColumns = String(header.columns.toSorted()) === String(table.header.columns.toSorted())
  const { floor } = body
  const end = toKey(body.end)
  const own = new Map<string | undefined, RangeRow>()
  for (const i of body.differing)
    for (const row of ranges[i].rows)
      if (end === undefined || Buffer.compare(row.key, end) <= 0) own.set(toText(row.key), row)
  const found: Difference[] = []
  for (const reader = new StateReader(payload!, donor, header.columns); !reader.done;) {
    const [suffix, checksum, state] = [reader.block(), reader.text(), reader.state(0)]
    const text = own.size > 0 ? toText(suffix) : undefined
    const local = own.get(text)
    own.delete(text)
    if (local?.checksum === checksum || state.siblings.length === 0) continue
    const rewrite =
      local !== undefined && (local.damaged || (sameColumns && donorWins(local, { state, checksum }, donor, self)))
    found.push({ suffix, state, floor, rewrite, sender: header })
  }
  for (const { key, damaged } of own.values()) found.push({ suffix: key, state: absentRow, floor, rewrite: damaged })
  return found
}

/** Decides between different values with the same versions: the origin's copy wins, or else the greater checksum. */
function donorWins(
  local: RangeRow,
  remote: Pick<RangeRow, 'state' | 'checksum'>,
  donor: number,
  self: number,
): boolean {
  const [ours, theirs] = [local.state.siblings, remote.state.siblings]
  if (ours.length !== theirs.length || !ours.every((version, i) => sameVersion(version, theirs[i]))) return false
  const { origin } = ours[ours.length - 1]
  return origin === donor || (origin !== self && remote.checksum > local.checksum)
}
