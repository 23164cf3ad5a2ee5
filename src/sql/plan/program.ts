/**
 * A program: the one encoding in which bound expressions travel to another node or thread (docs/formats/programs.md).
 * The gateway encodes its code once per plan, and appends the values of each execution on a second line.
 *
 *   [version,{ database, tables, types, body },
 *   [the texts of $1, $2, …]]
 *
 * session/database/programs.ts decodes it.
 */
import { formats } from '../../base/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import type { Eval, Execution } from '../execute/execution.ts'
import { hashCode } from '../functions/hash.ts'
import type { Expr } from '../query.ts'
import { plainContext } from '../types/type.ts'
import type { PlanScope } from './scope.ts'

export interface ProgramCode<Body> {
  readonly database: number
  /** A node whose descriptor has another digest declines the program. */
  readonly tables: readonly (readonly [oid: number, digest: string])[]
  /** Set if an enum label has been renamed. Constants name labels, so a node with another digest declines the program. */
  readonly labels?: string
  /** The types of $1, $2, … */
  readonly types: readonly number[]
  readonly body: Body
}

/** Returns the program's text with this execution's values. Throws what evaluating them throws, and may suspend. */
export type Program = (x: Execution) => string

export const programPrefix = `[${formats.scanProgram.current},`

const digests = new WeakMap<RelationDescriptor, string>()

export function digestOf(table: RelationDescriptor): string {
  if (!digests.has(table)) digests.set(table, String(hashCode.hashtextextended(JSON.stringify(table), 0)))
  return digests.get(table)!
}

const labelDigests = new WeakMap<object, string | undefined>()

export function labelDigestOf(catalog: Catalog): string | undefined {
  const version = catalog.enumVersion
  if (version === undefined) return undefined
  if (!labelDigests.has(version)) {
    const renamed = [...catalog.types()].flatMap(({ labels = [] }) => labels.filter((one) => one.stored !== undefined))
    const text = JSON.stringify(renamed.sort((a, b) => a.oid - b.oid))
    labelDigests.set(version, renamed.length === 0 ? undefined : String(hashCode.hashtextextended(text, 0)))
  }
  return labelDigests.get(version)
}

/** @param values the parts of the body that the gateway evaluates. They become $1, $2, … */
export function encodeProgram<Body>(
  scope: PlanScope,
  read: readonly RelationDescriptor[],
  body: Body,
  values: ReadonlyMap<Expr, Eval>,
): Program {
  const types: number[] = []
  const parameters = new Map<unknown, Expr>()
  for (const e of values.keys())
    parameters.set(e, { kind: 'param', number: types.push(e.type), type: e.type, typmod: e.typmod })
  const tables = read.map((table) => [table.oid, digestOf(table)] as const)
  const { context } = scope.builder
  const { catalog } = context.names
  const code: ProgramCode<Body> = { database: catalog.databaseOid, tables, labels: labelDigestOf(catalog), types, body }
  const plannedTypes = types.map((oid) => context.types.types.type(oid))
  const head = `${programPrefix}${JSON.stringify(code, (_, part) => parameters.get(part) ?? part)},\n`
  const evals = [...values.values()]
  return (x) => {
    const plain = plainContext(x.types)
    const texts = evals.map((evaluate, i) => {
      const value = evaluate(x)
      return value === null ? null : plannedTypes[i].format(value, plain)
    })
    return `${head}${JSON.stringify(texts)}]`
  }
}
