/**
 * The difference between a materialized view's rows and a new result of its query, for REFRESH … CONCURRENTLY. The result is
 * spooled, and the digests of both sides are sorted together, so memory does not grow with the view.
 *
 *   spool     ordinal ─► row
 *   digests   digest of the row │ side ─► the stored row's key, or the new row's ordinal
 */
import { hash } from 'node:crypto'
import { END, knobs, type Step, WAIT, YIELD } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { ExternalSorter, type RunCursor, RunMerge } from '../../storage/index.ts'
import { keyText } from '../../transaction/index.ts'
import { awaited } from '../execute/awaited.ts'
import { RowSerializer } from '../execute/spill.ts'
import type { TableAccess } from '../execute/tables.ts'
import type { Value } from '../types/type.ts'
import type { DdlContext } from './context.ts'
import { forEachRow } from './index/indexes.ts'

type Steps<T = void> = Generator<Step, T, void>
export type RowSink = (row: Value[]) => Steps | undefined

export interface RowChanges {
  /** The keys of stored rows that the result lacks, as `keyText`. */
  readonly deleted: ReadonlySet<string>
  /** The ordinals of the result's rows that are not stored. */
  readonly inserted: ReadonlySet<number>
}

/** Format: the bytes of SHA-256 by which rows are compared. */
const digestBytes = 16
const [storedSide, newSide] = [0, 1]

export class ViewDifference {
  readonly #session: DdlContext
  readonly #access: TableAccess
  readonly #serializer: RowSerializer
  readonly #spool: ExternalSorter
  readonly #digests: ExternalSorter
  readonly #row = new ByteWriter(256)
  readonly #ordinal = Buffer.alloc(6)

  constructor(session: DdlContext, access: TableAccess) {
    this.#session = session
    this.#access = access
    this.#serializer = new RowSerializer(access.types)
    this.#spool = new ExternalSorter(session.transaction().store)
    this.#digests = new ExternalSorter(session.transaction().store)
    // A command that is cancelled while it waits is not resumed.
    session.block.open().onEnd(() => this.close())
  }

  /** Takes the next row of the result. */
  readonly add: RowSink = (values) => {
    const row = this.#serialized(values)
    const ordinal = this.#ordinal
    ordinal.writeUIntBE(this.#spool.count, 0, ordinal.length)
    this.#spool.add(ordinal, ordinal.length, row, 0, row.length)
    return this.#addDigest(row, newSide, ordinal)
  }

  #serialized(values: readonly Value[]): Uint8Array {
    this.#row.length = 0
    this.#serializer.write(values, this.#row)
    return this.#row.bytes
  }

  #addDigest(row: Uint8Array, side: number, identity: Uint8Array): Steps | undefined {
    const key = hash('sha256', row, 'buffer')
    key[digestBytes] = side
    this.#digests.add(key, digestBytes + 1, identity, 0, identity.length, side)
    const backlog = this.#spool.backlog ?? this.#digests.backlog
    return backlog && awaited(this.#session, backlog)
  }

  /** Call it once, after the last `add`. Returns undefined if too many rows differ to change them one by one. */
  *changes(): Steps<RowChanges | undefined> {
    yield* forEachRow(this.#session, this.#access, (key, values) =>
      this.#addDigest(this.#serialized(values), storedSide, key),
    )
    const [deleted, inserted] = [new Set<string>(), new Set<number>()]
    // The stored rows with the current digest that no new row has matched. They sort before the new ones.
    const unmatched: string[] = []
    let current = ''
    const isSmall = (): boolean =>
      Math.max(deleted.size + unmatched.length, inserted.size) <= knobs.maxInPlaceRefreshRows + 1
    yield* scanSorted(this.#session, this.#digests, ({ slab: { bytes, view }, keyStart, keyEnd, valueEnd, tag }) => {
      const digest = keyText(bytes, keyStart, keyStart + digestBytes)
      if (digest !== current) while (unmatched.length > 0) deleted.add(unmatched.pop()!)
      current = digest
      if (tag === storedSide) unmatched.push(keyText(bytes, keyEnd, valueEnd))
      else if (unmatched.pop() === undefined) inserted.add(ordinalAt(view, keyEnd))
      return isSmall() ? undefined : 'stop'
    })
    for (const key of unmatched) deleted.add(key)
    this.#digests.close()
    return Math.max(deleted.size, inserted.size) <= knobs.maxInPlaceRefreshRows ? { deleted, inserted } : undefined
  }

  /** Passes the result's rows on in their order: all, or those with the given ordinals. */
  replay(sink: RowSink, only?: ReadonlySet<number>): Steps {
    return scanSorted(this.#session, this.#spool, ({ slab: { bytes, view }, keyStart, keyEnd }) =>
      only?.has(ordinalAt(view, keyStart)) === false ? undefined : sink(this.#serializer.read(bytes, view, keyEnd)),
    )
  }

  close(): void {
    this.#spool.close()
    this.#digests.close()
  }
}

/** Finishes a sorter and visits its records in order. */
export function* scanSorted(
  session: DdlContext,
  sorter: ExternalSorter,
  visit: (record: RunCursor) => Steps | 'stop' | undefined,
): Steps {
  sorter.finish()
  while (sorter.pending !== undefined) yield* awaited(session, sorter.pending)
  const merge = new RunMerge(sorter.runs)
  for (let step = merge.current(); step !== END; step = merge.current()) {
    if (step === WAIT) {
      yield* awaited(session, merge.ready())
      continue
    }
    const outcome = visit(merge.record)
    if (outcome === 'stop') return
    if (outcome !== undefined) yield* outcome
    merge.advance()
    if (session.sliceSpent) yield YIELD
  }
}

const ordinalAt = (view: DataView, at: number): number => view.getUint16(at) * 2 ** 32 + view.getUint32(at + 2)
