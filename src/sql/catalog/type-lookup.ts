/** Types by oid: the built-in ones, and users' made from the catalog once per descriptor. */

import { DbError } from '../../base/index.ts'
import type { RangeType } from '../types/container/range.ts'
import { firstUserOid } from '../types/oids.ts'
import {
  arrayTypeOf,
  builtinTypes,
  compositeType,
  domainType,
  enumType,
  multirangeType,
  rangeType,
} from '../types/registry.ts'
import type { Type, TypeLookup } from '../types/type.ts'
import type { EnumLabel } from '../types/user-types.ts'
import type { Catalog } from './catalog.ts'
import { withFolding } from './collation/collation-folding.ts'
import { isNondeterministic, localeOf } from './collations.ts'
import { liveColumns } from './column-order.ts'
import type { TypeDescriptor } from './descriptors.ts'

/** By an enum's descriptor in a transaction's own catalog: the labels that it has added, and cannot use before its commit. */
export const uncommittedLabels = new WeakMap<TypeDescriptor, readonly EnumLabel[]>()

const made = new WeakMap<TypeDescriptor, { readonly type: Type; readonly innermost: TypeDescriptor }>()

/** What operator classes for a type are declared for: varchar has those of text, domains those of their base. */
export function classInput(type: Type): number {
  if (type.oid === 1043) return 25
  if (type.kind === 'e') return 3500
  if (type.category === 'A' && type.element !== 0) return 2277
  if (type.kind === 'r') return 3831
  if (type.kind === 'm') return 4537
  return type.kind === 'd' ? type.base : type.oid
}

export class CatalogTypes implements TypeLookup {
  readonly #catalog: () => Catalog
  /** The last type that depends on a relation. A trigger asks for it for each row. */
  #lastRowType: WeakMap<Catalog, Type> | undefined

  constructor(catalog: () => Catalog) {
    this.#catalog = catalog
  }

  type(oid: number, collation = 0): Type {
    if (collation >= firstUserOid && isNondeterministic(this.#catalog(), collation))
      return withFolding(this, this.type(oid), localeOf(this.#catalog(), collation)!)
    const builtin = builtinTypes.get(oid)
    if (builtin !== undefined) return builtin
    const last = this.#lastRowType?.get(this.#catalog())
    if (last?.oid === oid) return last
    const descriptor = this.#catalog().type(oid)
    if (descriptor === undefined) throw new DbError('undefined_object', `type with OID ${oid} does not exist`)
    const innermost = this.#innermost(descriptor)
    const known = made.get(descriptor)
    if (known?.innermost === innermost) return known.type
    const type = this.#make(descriptor)
    // A composite type's columns are its relation's, which changes apart from the type and from those made of it.
    if (innermost.form !== 'composite') made.set(descriptor, { type, innermost })
    else this.#lastRowType = new WeakMap([[this.#catalog(), type]])
    return type
  }

  /** What arrays, domains and ranges are made of: an enum gets labels while their descriptors stay. */
  #innermost(d: TypeDescriptor): TypeDescriptor {
    const inner = this.#catalog().type(d.element ?? d.base ?? d.subtype ?? d.range ?? 0)
    return inner === undefined ? d : this.#innermost(inner)
  }

  #make(d: TypeDescriptor): Type {
    const facts = { oid: d.oid, name: d.name, array: d.array }
    switch (d.form) {
      case 'enum':
        return enumType(facts, d.labels!, uncommittedLabels.get(d))
      case 'domain':
        return domainType(facts, this.type(d.base!), d.typmod ?? -1)
      case 'array':
        return arrayTypeOf({ oid: d.oid, name: d.name }, this.type(d.element!))
      case 'range':
        return rangeType(facts, d.multirange!, () => this.type(d.subtype!))
      case 'multirange':
        return multirangeType(facts, () => this.type(d.range!) as RangeType)
      case 'composite':
        return compositeType({ ...facts, relation: d.relation! }, () => {
          // A type that gets the columns of another catalog must not be returned again.
          if (!this.#lastRowType?.has(this.#catalog())) this.#lastRowType = undefined
          const columns = liveColumns(this.#catalog().relationOf(d.relation!).columns)
          return columns.map((c) => ({ name: c.name, type: this.type(c.type, c.collation), typmod: c.typmod })) as never
        })
    }
  }
}
