/** The secondary indexes of the catalog. */
import { firstUserOid } from '../types/oids.ts'
import type { Descriptor } from './descriptors.ts'

/** Returns a descriptor's keys. An index is built on first use and maintained from then on, so it must be a constant of its module. */
export type Index = (d: Descriptor) => readonly string[] | readonly number[]

/** Returns "schema.name", or the bare name for kinds whose names are unique in a database. */
export function nameOf(d: Descriptor): string {
  const { schema, name } = d as { schema?: number; name: string }
  return schema === undefined || d.kind === 'extension' || d.kind === 'collation' ? name : `${schema}.${name}`
}

export const byUniqueName: Index = (d) => [nameOf(d)]
export const bySchema: Index = (d) => ('schema' in d ? [d.schema] : [])
export const byReferencedTable: Index = (d) =>
  d.kind === 'relation' ? d.constraints.flatMap((c) => c.foreign?.table ?? []) : []
/** The comments on a table and on its columns have one OID. */
export const byOid: Index = (d) => [d.oid]

function constraintsOf(d: Descriptor): ({ readonly name: string } | undefined)[] {
  if (d.kind === 'relation') return [...d.constraints, ...d.columns.map((c) => c.notNullConstraint)]
  return d.kind === 'type' ? [...(d.checks ?? []), d.notNullConstraint] : []
}

/** The names of an object and of its constraints. */
export const byName: Index = (d) => ('name' in d ? [d, ...constraintsOf(d)].flatMap((part) => part?.name ?? []) : [])
export const byQualifiedName: Index = (d) => ('schema' in d ? byName(d).map((name) => `${d.schema}.${name}`) : [])

/**
 * The reverse dependency index: every number in a descriptor that could be a user's OID, including its own and those in
 * constants such as a regclass. It ignores the meaning of fields, so that it cannot miss a new one.
 */
export const byMention: Index = (d) => {
  const oids: number[] = []
  const visit = (node: unknown): void => {
    if (typeof node === 'number' && node >= firstUserOid) oids.push(node)
    if (typeof node !== 'object' || node === null) return
    if ('text' in node && typeof node.text === 'string') visit(Number(node.text))
    for (const part of Object.values(node)) visit(part)
  }
  visit(d)
  return oids
}
