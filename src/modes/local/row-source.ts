/**
 * The rows of a local table or continuous view, page by page, or those of some keys.
 *
 * Not here: what the transaction itself has written (local-scan.ts), values of columns (row-json.ts).
 */

import { knobs } from '../../base/index.ts'
import { type RowAnswer, rowsViewName } from '../../events/local-tables/rows-view.ts'
import type { StoredEvent } from '../../events/store/index.ts'
import type { Views } from '../../events/store/views/index.ts'
import { head } from '../../events/store/views/space-keys.ts'
import { decodeLastChange } from '../../events/store/views/view-record.ts'
import { decodeUtf8 } from '../../sql/types/string/code-points.ts'
import type { OpenTable } from './local-tables.ts'
import type { FoundRow, RowText } from './row-json.ts'
import { StoredAnswer } from './stored-answer.ts'

export type { FoundRow }

/** Undefined after the last page; a page may be empty. */
export type RowPages = () => Promise<FoundRow[] | undefined>

/** Events up to a position. One that is erased is no row. */
export function eventPages({ store }: OpenTable, bound: number | undefined): RowPages {
  const upTo = bound ?? store.position
  let after = 0
  return async () => {
    if (after >= upTo) return undefined
    const { events, next } = await store.changes(after, knobs.localPageRows)
    if (next === after) return undefined
    after = next
    return rowsOf(events, upTo)
  }
}

function eventsByKey({ store }: OpenTable, keys: readonly string[], bound: number | undefined): RowPages {
  const upTo = bound ?? store.position
  let done = 0
  return async () => {
    if (done >= keys.length) return undefined
    const events = await store.get(keys.slice(done, done + knobs.localPageRows), knobs.localPageBytes)
    done += events.length
    return rowsOf(events, upTo)
  }
}

function rowsOf(events: readonly (StoredEvent | undefined)[], upTo: number): FoundRow[] {
  const out: FoundRow[] = []
  for (const e of events) {
    if (e !== undefined && !e.redacted && e.position <= upTo) out.push({ key: e.key, row: e.value })
  }
  return out
}

/** Groups of a continuous view. */
export function groupPages({ views }: OpenTable, view: string, bound: number | undefined): RowPages {
  return entryPages(views, view, bound, (key, value) => [{ key, row: { row: value as Record<string, unknown> } }])
}

/** The live rows of a merging table as of a position. */
export function pastPages({ views }: OpenTable, bound: number): RowPages {
  return entryPages(views, rowsViewName, bound, living)
}

/**
 * The live rows of a merging table. They are read in place, because most of a record is not needed.
 * @param take receives a row that is valid only during the call
 * @param wanted the number of rows that the caller may stop after
 */
export function mergedPages<Row>(
  { views }: OpenTable,
  take: (found: FoundRow) => Row,
  wanted = Number.POSITIVE_INFINITY,
): () => Promise<Row[] | undefined> {
  let behind: string | undefined
  let ended = false
  return async () => {
    if (ended) return undefined
    const limit = Math.min(knobs.localPageRows, Math.max(16, Math.ceil(wanted)))
    const rows: Row[] = []
    let [count, size] = [0, 0]
    await views.visit(rowsViewName, behind, limit, knobs.localPageBytes, (bytes, keyStart, keyEnd, start, end) => {
      const key = (behind = decodeUtf8(bytes, keyStart + head, keyEnd))
      const row = StoredAnswer.at(bytes, start, end)
      if (row !== undefined) rows.push(take({ key, row }))
      else rows.push(...living(key, decodeLastChange(bytes.subarray(start, end)).answer).map(take))
      count++
      size += keyEnd - keyStart + end - start
    })
    ended = count < limit && size < knobs.localPageBytes
    wanted = 4 * limit
    return rows
  }
}

function entryPages(
  views: Views,
  name: string,
  bound: number | undefined,
  rows: (key: string, value: unknown) => FoundRow[],
): RowPages {
  const asOf = bound === undefined ? undefined : { position: bound }
  let behind: string | undefined
  return async () => {
    const found = await views.entries(name, {
      behind,
      limit: knobs.localPageRows,
      maxBytes: knobs.localPageBytes,
      asOf,
    })
    if (found.length === 0) return undefined
    behind = found.at(-1)?.key
    return found.flatMap(({ key, value }) => rows(key, value))
  }
}

function mergedByKey({ views }: OpenTable, keys: readonly string[], bound: number | undefined): RowPages {
  const read = async (page: string[]): Promise<unknown[]> => {
    // The present answers tell how many keys fit into a page.
    const present = await views.getAll(rowsViewName, page, knobs.localPageBytes)
    if (bound === undefined) return present
    return Promise.all(present.map((_, i) => views.asOf(rowsViewName, { position: bound }, page[i])))
  }
  let done = 0
  return async () => {
    if (done === keys.length) return undefined
    const answers = await read(keys.slice(done, done + knobs.localPageRows))
    return answers.flatMap((answer) => living(keys[done++], answer))
  }
}

/** Reads in key order, which unlike positions is the same on every node. */
export async function pageByKey(
  { store, views, merging }: OpenTable,
  after: string | undefined,
  limit: number,
): Promise<{ found: FoundRow[]; next: string | undefined }> {
  if (!merging) {
    const { events, afterKey } = await store.range({ afterKey: after, limit })
    return { found: rowsOf(events, store.position), next: afterKey }
  }
  const entries = await views.entries(rowsViewName, { behind: after, limit, maxBytes: knobs.localPageBytes })
  return { found: entries.flatMap(({ key, value }) => living(key, value)), next: entries.at(-1)?.key }
}

export function rowsByKey(table: OpenTable, keys: readonly string[], bound?: number): RowPages {
  return (table.merging ? mergedByKey : eventsByKey)(table, keys, bound)
}

export function living(key: string, answer: unknown): FoundRow[] {
  const row = (answer as RowAnswer | undefined)?.row
  return row === null || row === undefined ? [] : [{ key, row: answer as RowText }]
}
