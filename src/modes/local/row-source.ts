/**
 * The rows of a local table or continuous view, page by page, or those of some keys.
 *
 * Not here: what the transaction itself has written (local-scan.ts), values of columns (row-json.ts).
 */

import { knobs } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { type RowAnswer, rowsViewName } from '../../events/local-tables/rows-view.ts'
import type { StoredEvent } from '../../events/store/index.ts'
import type { Views } from '../../events/store/views/index.ts'
import { keyOfState } from '../../events/store/views/space-keys.ts'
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

/** The live rows of a merging table. Each page overwrites the one before, because new memory costs more than the scan. */
export function mergedPages({ views }: OpenTable, bound: number | undefined): RowPages {
  if (bound !== undefined) return entryPages(views, rowsViewName, bound, living)
  let behind: string | undefined
  let ended = false
  const buffer = new ByteWriter()
  return async () => {
    if (ended) return undefined
    buffer.reset()
    const rows: FoundRow[] = []
    let count = 0
    for (const page of await views.records(rowsViewName, behind, knobs.localPageRows, knobs.localPageBytes, buffer)) {
      StoredAnswer.addAll(page, rows, (key, answer) => rows.push(...living(key, answer)))
      behind = keyOfState(page.bytes, page.bounds.at(-3), page.bounds.at(-2))
      count += page.bounds.length / 3
    }
    ended = count < knobs.localPageRows && buffer.length < knobs.localPageBytes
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
