/**
 * The variables of a running routine, by name; inner ones hide outer ones by standing later.
 *
 * Values keep the form of their variable's type: what is assigned is converted, as PostgreSQL converts it, by way of its
 * text where the types differ.
 */

import { DbError } from '../../base/index.ts'
import { recordOid } from '../types/oids.ts'
import { CompositeType, SqlRecord } from '../types/record.ts'
import type { Type, TypeContext, Value } from '../types/type.ts'
import type { Target } from './clauses.ts'

export class Frame {
  readonly names: string[]
  readonly types: number[]
  readonly typmods: (number | undefined)[]
  readonly values: Value[]
  /** What has declared the newest variable: where it is the same, so are all names and types. */
  scope: object
  readonly #context: TypeContext
  /** Variables that may not be assigned to, or not NULL, by position. */
  readonly #limits = new Map<number, 'constant' | 'not null'>()

  /** Variables with several names: all their positions. */
  readonly #aliases = new Map<number, number[]>()

  constructor(
    context: TypeContext,
    scope: object,
    names: readonly string[],
    types: readonly number[],
    values: Value[],
  ) {
    this.#context = context
    this.scope = scope
    this.names = [...names]
    this.types = [...types]
    this.typmods = []
    this.values = values
  }

  declare(name: string, type: number, typmod: number, value: Value): number {
    const at = this.names.length
    this.names.push(name)
    this.types.push(type)
    this.typmods[at] = typmod
    this.values.push(value)
    return at
  }

  /** Gives a variable another name. */
  alias(name: string, of: number): void {
    const at = this.declare(name, this.types[of], this.typmods[of] ?? -1, this.values[of])
    const all = [...(this.#aliases.get(of) ?? [of]), at]
    for (const place of all) this.#aliases.set(place, all)
  }

  /** From now on the variable keeps its value, or is never NULL. */
  limit(at: number, to: 'constant' | 'not null'): void {
    if (to === 'not null' && this.values[at] === null) throw this.#isNull(at)
    this.#limits.set(at, to)
  }

  /** Forgets the variables from a position on. */
  cut(count: number, scope: object): void {
    this.names.length = count
    this.types.length = count
    this.typmods.length = count
    this.values.length = count
    this.scope = scope
    for (const at of this.#limits.keys()) if (at >= count) this.#limits.delete(at)
    for (const [at, all] of this.#aliases)
      if (at >= count) this.#aliases.delete(at)
      else if (all.some((place) => place >= count))
        this.#aliases.set(
          at,
          all.filter((place) => place < count),
        )
  }

  /** A variable's position by its name; arguments are $1, $2, too. */
  at(name: string): number {
    const i = /^\$\d+$/.test(name) ? Number(name.slice(1)) - 1 : this.names.lastIndexOf(name)
    if (i < 0) throw new DbError('syntax_error', `"${name}" is not a known variable`)
    return i
  }

  /** label.variable is one name, where a block's label says which variable is meant. */
  labelled(target: Target): Target {
    const [part, ...path] = target.path
    if (part === undefined || 'index' in part) return target
    const name = `${target.name}.${part.field}`
    return this.names.includes(name) ? { name, path } : target
  }

  typeOf(oid: number): Type {
    return this.#context.types.type(oid)
  }

  /** Assigns a value of a type to a variable. */
  set(at: number, value: Value, from: Type): void {
    const limit = this.#limits.get(at)
    if (limit === 'constant')
      throw new DbError('error_in_assignment', `variable "${this.names[at]}" is declared CONSTANT`)
    if (limit === 'not null' && value === null) throw this.#isNull(at)
    const type = this.types[at]
    const typmod = this.typmods[at] ?? -1
    this.values[at] =
      value === null || (from.oid === type && typmod < 0)
        ? value
        : this.converted(value, from, this.typeOf(type), typmod)
    if (this.#aliases.size > 0) for (const place of this.#aliases.get(at) ?? []) this.values[place] = this.values[at]
  }

  #isNull(at: number): DbError {
    return new DbError(
      'null_value_not_allowed',
      `null value cannot be assigned to variable "${this.names[at]}" declared NOT NULL`,
    )
  }

  converted(value: Value, from: Type, to: Type, typmod: number): Value {
    if (value === null) {
      if (to.kind === 'd' && from.oid !== to.oid) this.#context.checkDomain?.(to.oid, null)
      return null
    }
    if (to.oid === recordOid) {
      if (value instanceof SqlRecord) return value
      throw new DbError('datatype_mismatch', 'cannot assign non-composite value to a record variable')
    }
    if (value instanceof SqlRecord && to instanceof CompositeType) return this.#shaped(value, to)
    const same = from.oid === to.oid ? value : to.parse(from.format(value, this.#context), -1, this.#context)
    return typmod < 0 ? same : to.coerce(same, typmod, false)
  }

  /** A row as one of the type: fields go by place; missing ones are NULL. */
  #shaped(row: SqlRecord, to: CompositeType): SqlRecord {
    return to.row(
      to.fields.map((f, i) =>
        i < row.values.length ? this.converted(row.values[i], row.types[i], f.type, f.typmod) : null,
      ),
    )
  }
}
