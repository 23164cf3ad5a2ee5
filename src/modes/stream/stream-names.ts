/**
 * The names by which peers match tables and columns. They never change, so a rename is invisible to other peers. The options
 * `stream_name` and `stream_columns` hold those that differ from the SQL names, so a dump keeps them.
 */
import { DbError } from '../../base/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf, withOption } from '../../sql/catalog/table-traits.ts'

export const columnsOption = 'stream_columns'

/** Returns stream names by SQL name. Throws invalid_parameter_value. */
function aliasesOf(table: RelationDescriptor): Map<string, string> {
  try {
    const aliases = Object.entries<string>(JSON.parse(optionOf(table, columnsOption) ?? '{}'))
    if (aliases.every(([, name]) => typeof name === 'string' && name !== '')) return new Map(aliases)
  } catch {}
  throw invalidAliases(table)
}

function invalidAliases(table: RelationDescriptor): DbError {
  return new DbError('invalid_parameter_value', `invalid ${columnsOption} of stream table "${table.name}"`, {
    hint: "Copy it from pg_class.reloptions of a peer's table.",
  })
}

export function checkAliases(table: RelationDescriptor): void {
  const isColumn = (alias: string): boolean => table.columns.some(({ name }) => name === alias)
  if (new Set(streamColumns(table)).size < table.columns.length || ![...aliasesOf(table).keys()].every(isColumn))
    throw invalidAliases(table)
}

/** Returns the stream names of the columns, by attribute number − 1. */
export function streamColumns(table: RelationDescriptor): string[] {
  const aliases = aliasesOf(table)
  return table.columns.map(({ name }) => aliases.get(name) ?? name)
}

export function withStreamColumns(table: RelationDescriptor, names: readonly string[]): RelationDescriptor {
  const aliases = table.columns.flatMap(({ name }, i) => (name === names[i] ? [] : [[name, names[i]]]))
  if (aliases.length > 0) return withOption(table, columnsOption, JSON.stringify(Object.fromEntries(aliases)))
  return { ...table, options: table.options!.filter((option) => !option.startsWith(`${columnsOption}=`)) }
}

/** A renamed table or column may still hold the name. Peers that run the same migrations pick the same suffix. */
export function freeName(name: string, taken: readonly (string | undefined)[]): string {
  let free = name
  for (let count = 2; taken.includes(free); count++) free = `${name}#${count}`
  return free
}
