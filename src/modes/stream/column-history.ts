/**
 * Schema versions of a stream table's columns. DDL is not replicated, so peers derive them from the migrations that they have run.
 *
 * A column's form names the meaning of its values' text: its type, with a revision number if the name has had that type before.
 * The option `column_history` lists the past of each name, so a dump keeps it.
 */

import { DbError } from '../../base/index.ts'
import { formSeparator } from '../../replication/stream/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf, withOption } from '../../sql/catalog/table-traits.ts'
import { partsOf } from '../../sql/ddl/type/stored-values.ts'
import type { CatalogAccess } from '../../sql/session/contexts.ts'

export const historyOption = 'column_history'

const changes = ['added', 'converted', 'dropped', 'relabelled', 'widened'] as const

/** `before` is the form that the column had, or an enum's former label. */
export type HistoryEntry = readonly [column: string, change: (typeof changes)[number], before?: string]

/** Throws invalid_parameter_value. */
export function historyOf(table: RelationDescriptor): readonly HistoryEntry[] {
  const isValid = (entry: HistoryEntry): boolean =>
    entry.every((part) => typeof part === 'string') &&
    changes.includes(entry[1]) &&
    entry.length === (entry[1] === 'added' ? 2 : 3)
  try {
    const history: HistoryEntry[] = JSON.parse(optionOf(table, historyOption) ?? '[]')
    if (history.every(isValid)) return history
  } catch {}
  throw new DbError('invalid_parameter_value', `invalid ${historyOption} of stream table "${table.name}"`, {
    hint: "Copy it from pg_class.reloptions of a peer's table.",
  })
}

export function withHistory(table: RelationDescriptor, entries: readonly HistoryEntry[]): RelationDescriptor {
  return withOption(table, historyOption, JSON.stringify([...historyOf(table), ...entries]))
}

/** Lists the labels of the enums within a type. */
export function labelsOf(catalog: Catalog, type: number): string[] {
  const own = catalog.type(type)?.labels?.map(({ label }) => label)
  return own ?? partsOf({ catalog }, type).flatMap((part) => labelsOf(catalog, part))
}

/** Describes the fields of the composite types within a type, whose text is positional. */
function fieldsOf(session: CatalogAccess, type: number): string {
  const parts = partsOf(session, type)
  if (session.catalog.type(type)?.relation === undefined) return parts.map((part) => fieldsOf(session, part)).join()
  return `{${parts.map((part) => session.types.types.type(part).name + fieldsOf(session, part))}}`
}

/** @param past the entries of the column's name */
export function formOf(session: CatalogAccess, type: number, typeName: string, past: readonly HistoryEntry[]): string {
  const base = typeName + fieldsOf(session, type)
  const labels = labelsOf(session.catalog, type)
  const repeats = past.filter(([, change, before]) =>
    change === 'relabelled'
      ? labels.includes(before!)
      : before?.split(formSeparator)[0].replace(/ revision \d+$/, '') === base,
  )
  const form = repeats.length === 0 ? base : `${base} revision ${repeats.length + 1}`
  const [, change, before] = past.at(-1) ?? []
  return change === 'widened' ? form + formSeparator + before : form
}
