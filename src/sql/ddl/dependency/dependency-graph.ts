/** The dependency graph of one catalog snapshot, followed from an object to its dependents. */

import {
  constraintOfIndex,
  type Dependency,
  dependenciesOf,
  type ObjectAddress,
} from '../../bind/object-dependencies.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { definitionKinds, rowTypesOf } from '../../catalog/derived-parts.ts'
import type { Descriptor, ExtensionDescriptor, IndexColumn } from '../../catalog/descriptors.ts'
import { extensionOf } from '../../catalog/extensions.ts'
import { pgCatalog } from '../../catalog/names.ts'
import { CatalogTypes } from '../../catalog/type-lookup.ts'
import { referencesToRows } from '../../execute/constraints/foreign-keys.ts'
import { readByKey } from '../../execute/modify/partition-router.ts'
import { builtinTypes } from '../../types/registry.ts'

export interface CatalogObject extends ObjectAddress {
  /** The descriptor that holds it. Absent for the built-in members of an extension. */
  readonly holder?: Descriptor | undefined
}

export interface Dependent extends CatalogObject {
  /** It goes silently with the object that it was reached from, such as an index with its column. */
  readonly isAutomatic: boolean
}

export const catalogObject = (holder: Descriptor, column?: number): CatalogObject => ({
  kind: holder.kind,
  oid: holder.oid,
  column,
  holder,
})

const dependentKinds = [
  ...definitionKinds,
  'cast',
  'operator',
  'searchConfiguration',
  'searchDictionary',
  'extension',
  'collation',
] as const

export class DependencyGraph {
  readonly #catalog: Catalog
  readonly #edges = new Map<Descriptor, Dependency[]>()

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  /** Returns the direct dependents. Those of a relation include those of its columns. */
  dependentsOf(object: CatalogObject): Dependent[] {
    const { kind, oid, column, holder } = object
    if (kind === 'default') return []
    if (holder?.kind === 'extension') return [...this.#membersOf(holder), ...this.#scalarIndexes(holder)]
    const catalog = this.#catalog
    const table = holder?.kind === 'relation' ? holder : undefined
    // A field names only its row type, and a grouped query only the table of its key.
    const others =
      table === undefined
        ? []
        : kind === 'relation'
          ? rowTypesOf(catalog, table)
          : kind === 'constraint'
            ? [table.oid]
            : []
    const found: Dependent[] = []
    for (const [user, { dependent, on, type }] of this.#mentioning([oid, ...others]))
      if (on.oid === oid && on.kind === kind && (column === undefined || on.column === column))
        found.push(
          ...this.#wholeOf(object, {
            kind: dependent.kind,
            oid: dependent.oid,
            column: dependent.column,
            holder: user,
          }).map((one) => ({ ...one, isAutomatic: type !== 'n' })),
        )
    if (kind === 'relation' && table?.partitionOf !== undefined)
      for (const { child, constraint } of referencesToRows(catalog, table))
        if (column === undefined || constraint.foreign!.columns.includes(column))
          found.push({ kind: 'constraint', oid: constraint.oid, holder: child, isAutomatic: false })
    const array = kind === 'type' && builtinTypes.get(oid)?.array
    return array ? [...found, { kind, oid: array, isAutomatic: true }] : found
  }

  *#mentioning(oids: readonly number[]): Iterable<[Descriptor, Dependency]> {
    for (const kind of dependentKinds)
      for (const user of this.#catalog.mentioning(kind, oids)) {
        if (!this.#edges.has(user)) this.#edges.set(user, dependenciesOf(this.#catalog, user))
        for (const edge of this.#edges.get(user)!) yield [user, edge]
      }
  }

  /** Replaces a part that cannot go alone by its whole. Returns nothing if the whole is the source, or has such an edge itself. */
  #wholeOf(source: CatalogObject, part: CatalogObject): CatalogObject[] {
    const { kind, column, holder } = part
    if (holder?.kind !== 'relation') return [part]
    if (kind === 'type') return [catalogObject(this.#catalog.type(part.oid)!)]
    if (source.kind === 'schema' && kind === 'relation' && 'ic'.includes(holder.relkind)) return []
    let whole = part
    const constraint = constraintOfIndex(this.#catalog, holder)
    if (constraint !== undefined && constraint.oid !== source.oid)
      whole = { kind: 'constraint', oid: constraint.oid, holder: this.#catalog.relationOf(holder.index!.table) }
    if (kind === 'default' && holder.columns[column! - 1].generated) whole = catalogObject(holder, column)
    const isKey = kind === 'relation' && holder.partitioning && readByKey(holder).includes(column ?? 0)
    if (kind === 'query' || isKey) whole = catalogObject(holder)
    return whole.kind === source.kind && whole.oid === source.oid && whole.column === source.column ? [] : [whole]
  }

  /** btree_gist and btree_gin provide the default classes of scalar types, which have no OIDs here. */
  #scalarIndexes(extension: ExtensionDescriptor): Dependent[] {
    if (!extension.name.startsWith('btree_')) return []
    const types = new CatalogTypes(() => this.#catalog)
    const needsClass = ({ opclass, type }: IndexColumn): boolean =>
      !opclass &&
      ('BDEINSTV'.includes(types.type(type).category) || /^(uuid|bytea|macaddr)/.test(types.type(type).name))
    return this.#catalog
      .all('relation')
      .filter(({ index }) => extension.name === `btree_${index?.method}` && index!.columns.some(needsClass))
      .flatMap((index) => this.#wholeOf(catalogObject(extension), catalogObject(index)))
      .map((whole) => ({ ...whole, isAutomatic: false }))
  }

  /** Of the built-in members, only those in use are listed. */
  #membersOf({ name, members = [] }: ExtensionDescriptor): Dependent[] {
    const stored = members.flatMap((oid) => this.#catalog.relation(oid) ?? this.#catalog.function(oid) ?? [])
    const used = [...this.#mentioning([pgCatalog])].flatMap(([, { on }]) =>
      extensionOf(on.oid) === name ? { kind: on.kind, oid: builtinTypes.get(on.oid)?.element || on.oid } : [],
    )
    return [...stored.map((member) => catalogObject(member)), ...used].map((member) => ({
      ...member,
      isAutomatic: true,
    }))
  }
}
