/** A routine's parsed text, with its plans, the types of its variables and its generated code. */
import type { RangeVar, SelectStmt } from '@pgsql/types'
import { DbError, getOrInsert } from '../../base/index.ts'
import type { BindContext } from '../bind/context.ts'
import { lookUpRelation } from '../bind/from.ts'
import { bindSelectNode } from '../bind/select.ts'
import { resolveTypeName } from '../bind/type-name.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { FunctionDescriptor } from '../catalog/descriptors.ts'
import { parse } from '../parse/parser.ts'
import { identifier } from '../parse/plpgsql/clauses.ts'
import type { Routine } from '../parse/plpgsql/parser.ts'
import type { PlanContext } from '../session/statements/plan-context.ts'
import { recordOid } from '../types/oids.ts'
import type { Declarations, Frame } from './frame.ts'
import { Places, type Queries } from './queries.ts'
import { Region } from './region.ts'

export interface DeclaredType {
  readonly type: number
  readonly typmod: number
  readonly collation?: number
}

export class Code {
  readonly block: Routine
  readonly places: Places
  /** The generated code of the whole routine. */
  readonly whole = new Region()
  readonly #loops = new Map<object, Region>()
  /** By declaration: the same words may mean another type elsewhere. */
  readonly #types = new Map<object, DeclaredType>()
  /** The catalog in which `#types` were looked up. */
  #catalog: Catalog | undefined

  constructor(block: Routine, borrower?: PlanContext) {
    this.block = block
    this.places = new Places(block.conflict, borrower)
  }

  /** Whether a cursor or generated code ties it to the session that has run it. */
  get refersToSession(): boolean {
    if (this.places.hasOpenedCursor) return true
    for (const region of this.#loops.values()) if (region.isReady) return true
    return false
  }

  regionOf(loop: object): Region {
    return getOrInsert(this.#loops, loop, () => new Region())
  }

  typeOf(
    declared: { readonly type: string },
    catalog: Catalog,
    queries: Queries,
    frame: Frame,
    f: FunctionDescriptor | undefined,
  ): DeclaredType {
    if (this.#catalog !== catalog) this.#types.clear()
    this.#catalog = catalog
    return getOrInsert(this.#types, declared, () => resolveType(declared.type, queries.context(''), frame, f))
  }
}

function selectOf(text: string): SelectStmt {
  return (parse(text)[0].node as { SelectStmt: SelectStmt }).SelectStmt
}

export function resolveType(
  text: string,
  context: BindContext,
  frame: Declarations,
  f: FunctionDescriptor | undefined,
): DeclaredType {
  if (/^record$/i.test(text)) return { type: recordOid, typmod: -1 }
  const copied = /^(.+?)\s*%\s*(type|rowtype)$/i.exec(text)
  if (copied === null) {
    const [target] = selectOf(`SELECT NULL::${text}`).targetList ?? []
    const value = target !== undefined && 'ResTarget' in target ? target.ResTarget.val : undefined
    if (value === undefined || !('TypeCast' in value)) throw new DbError('syntax_error', `invalid type name "${text}"`)
    return resolveTypeName(context, value.TypeCast.typeName!)
  }
  if (copied[2].toLowerCase() === 'rowtype') {
    const [from] = selectOf(`SELECT FROM ${copied[1]}`).fromClause!
    const relation = lookUpRelation(context, (from as { RangeVar: RangeVar }).RangeVar)
    return { type: relation.rowType, typmod: -1 }
  }
  if (copied[1] === '$0' && f !== undefined) return { type: f.result, typmod: -1 }
  const at = text.startsWith('$') ? frame.at(copied[1]) : frame.names.lastIndexOf(identifier(copied[1]))
  if (at >= 0)
    return {
      type: frame.types[at],
      typmod: frame.typmods[at] ?? -1,
      collation: frame.collations[at],
    }
  const dot = copied[1].lastIndexOf('.')
  if (dot < 0) throw new DbError('syntax_error', `invalid type name "${text}"`)
  const [raw] = parse(`SELECT ${copied[1].slice(dot + 1)} FROM ${copied[1].slice(0, dot)}`)
  const { targets, entries } = bindSelectNode(context, undefined, raw.node, true)
  const [{ expr }] = targets
  return (expr.kind === 'var' && entries[0].columns[expr.column - 1]) || { type: expr.type, typmod: expr.typmod }
}
