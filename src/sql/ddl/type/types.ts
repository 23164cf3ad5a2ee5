/** CREATE TYPE (enum, composite), CREATE DOMAIN, and what alters them. */

import { DbError, type Step } from '../../../base/index.ts'
import { share } from '../../../transaction/index.ts'
import { coerceBoolean, tryCoerce } from '../../bind/coerce.ts'
import { declaredCollation } from '../../bind/collation.ts'
import { bindExpr } from '../../bind/expression.ts'
import { QueryScope } from '../../bind/scope.ts'
import { findType, formatType, nameParts, resolveTypeName } from '../../bind/type-name.ts'
import type { Column, RelationDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts'
import { typeIn } from '../../catalog/names.ts'
import { isNotNull } from '../../catalog/not-null.ts'
import type { Node } from '../../parse/parser.ts'
import type { Expr } from '../../query.ts'
import { asOwner } from '../../session/restricted.ts'
import { boolOid } from '../../types/oids.ts'
import { initialAcl } from '../access/grants.ts'
import { requireTypeOwner, requireTypeUsage } from '../access/privileges.ts'
import {
  arrayType,
  type Command,
  type CommandTable,
  contextOf,
  createRowType,
  type DdlContext,
  lockRelation,
  objectName,
  requireFree,
  tableFields,
  targetSchema,
} from '../context.ts'
import { columnType, stripped } from '../table/columns.ts'
import { saved } from '../table/constraints.ts'
import { refuseTwice } from '../table/inheritance.ts'
import { columnVar, forEachFound, isFalse } from '../table/validation-query.ts'
import { defaultOfType, setDomainDefault } from './domain-default.ts'
import { nameNotNull, namesNotNull } from './domain-not-null.ts'
import { newLabel, renameLabel } from './enum-labels.ts'
import { createRange } from './range-types.ts'
import { holding, typesHolding } from './stored-values.ts'

export const typeCommands: CommandTable = {
  CreateEnumStmt: { transactional: 'inside', writes: true, run: createEnum },
  CreateRangeStmt: { transactional: 'inside', writes: true, run: createRange },
  AlterEnumStmt: { transactional: 'inside', writes: true, run: alterEnum },
  CompositeTypeStmt: { transactional: 'inside', writes: true, run: createComposite },
  CreateDomainStmt: { transactional: 'inside', writes: true, run: createDomain },
  AlterDomainStmt: { transactional: 'inside', writes: true, run: alterDomain },
}

export function placeOf(session: DdlContext, parts: readonly string[]): { schema: number; name: string } {
  const schema = targetSchema(session, parts.length > 1 ? parts[parts.length - 2] : undefined, false).oid
  return { schema, name: parts[parts.length - 1] }
}

export function requireFreeType(session: DdlContext, schema: number, name: string): void {
  if (typeIn(session.catalog, schema, name) !== undefined)
    throw new DbError('duplicate_object', `type "${name}" already exists`)
}

export function addType(
  session: DdlContext,
  make: (oid: number, array: number) => TypeDescriptor,
  oid = session.newOid(),
): TypeDescriptor {
  const array = session.newOid()
  const made = make(oid, array)
  const type = { ...made, acl: made.form === 'multirange' ? undefined : initialAcl(session, made.schema, 'type') }
  session.change('type', oid, type)
  session.change('type', array, arrayType(session, array, type.schema, type.name, oid))
  return type
}

function* createEnum(session: DdlContext, node: any): Command {
  const { schema, name } = placeOf(session, nameParts(node.typeName))
  requireFreeType(session, schema, name)
  const labels = ((node.vals ?? []) as any[]).map((v) => v.String?.sval ?? '')
  labels.forEach((label, i) => {
    checkLabel(label)
    if (labels.indexOf(label) !== i) throw new DbError('duplicate_object', `enum label "${label}" used more than once`)
  })
  addType(session, (oid, array) => ({
    kind: 'type',
    form: 'enum',
    oid,
    name,
    owner: session.role,
    schema,
    array,
    labels: labels.map((label, i) => newLabel(session, [], label, i + 1)),
  }))
  return { tag: 'CREATE TYPE' }
}

function checkLabel(label: string): void {
  if (Buffer.byteLength(label) > 63)
    throw new DbError('invalid_name', `invalid enum label "${label}"`, { detail: 'Labels must be 63 bytes or less.' })
}

interface Labels {
  readonly newVal: string
  readonly oldVal: string | undefined
  readonly newValNeighbor: string | undefined
}

/** The parse tree omits an empty string, so that RENAME VALUE '' would look like ADD VALUE. */
function labelsOf({ newVal, oldVal, newValNeighbor }: Partial<Labels>, text: string): Labels {
  return {
    newVal: newVal ?? '',
    oldVal: oldVal ?? (/\brename\s+value\s*''(?!')/i.test(text) ? '' : undefined),
    newValNeighbor: newValNeighbor ?? (/'\s*(before|after)\s*''(?!')/i.test(text) ? '' : undefined),
  }
}

function* alterEnum(session: DdlContext, node: any, text: string): Command {
  const { newVal, oldVal, newValNeighbor } = labelsOf(node, text)
  const context = contextOf(session)
  const parts = nameParts(node.typeName)
  const oid = findType(context, parts)
  const type = oid === undefined ? undefined : session.catalog.type(oid)
  if (type === undefined) throw new DbError('undefined_object', `type "${parts.join('.')}" does not exist`)
  if (type.form !== 'enum') throw new DbError('wrong_object_type', `"${type.name}" is not an enum`)
  requireTypeOwner(session, type)
  const labels = [...type.labels!]
  checkLabel(newVal)
  if (oldVal !== undefined) {
    yield* renameLabel(session, type, oldVal, newVal)
    return { tag: 'ALTER TYPE' }
  }
  if (labels.some((l) => l.label === newVal)) {
    if (!node.skipIfNewValExists) throw new DbError('duplicate_object', `enum label "${newVal}" already exists`)
    session.notice(`enum label "${newVal}" already exists, skipping`, 'NOTICE', { code: 'duplicate_object' })
    return { tag: 'ALTER TYPE' }
  }
  labels.sort((a, b) => a.order - b.order)
  let order = (labels.at(-1)?.order ?? 0) + 1
  if (newValNeighbor !== undefined) {
    const at = labels.findIndex((l) => l.label === newValNeighbor)
    if (at < 0) throw new DbError('invalid_parameter_value', `"${newValNeighbor}" is not an existing enum label`)
    const here = labels[at].order
    const next = node.newValIsAfter ? labels[at + 1]?.order : labels[at - 1]?.order
    order = next === undefined ? here + (node.newValIsAfter ? 1 : -1) : (here + next) / 2
    // Keys hold the numbers, so labels cannot be numbered anew as in PostgreSQL.
    if (order === here || order === next)
      throw new DbError(
        'program_limit_exceeded',
        `no sort position is left for another enum label next to "${newValNeighbor}"`,
        {
          hint: 'Add it at another position, or create a new type.',
        },
      )
  }
  session.change('type', type.oid, {
    ...type,
    labels: [...labels, newLabel(session, labels, newVal, order)],
  })
  return { tag: 'ALTER TYPE' }
}

function* createComposite(session: DdlContext, node: any): Command {
  const { typevar } = node
  const { oid: schema } = targetSchema(session, typevar.schemaname, false)
  requireFreeType(session, schema, typevar.relname)
  requireFree(session, schema, typevar.relname)
  refuseTwice(node.coldeflist)
  const context = contextOf(session)
  const columns = ((node.coldeflist ?? []) as any[]).map((d, i): Column => {
    const t = resolveTypeName(context, d.ColumnDef.typeName)
    columnType(session, d.ColumnDef.colname, t.type)
    return {
      number: i + 1,
      name: d.ColumnDef.colname,
      type: t.type,
      typmod: t.typmod,
      notNull: false,
      dropped: false,
      collation: declaredCollation(context, t.type, d.ColumnDef.collClause?.collname),
    }
  })
  const oid = session.newOid()
  const rowType = createRowType(session, oid, schema, typevar.relname)
  session.change('type', rowType, { ...session.catalog.type(rowType)!, acl: initialAcl(session, schema, 'type') })
  const relation: RelationDescriptor = {
    kind: 'relation',
    oid,
    name: typevar.relname,
    owner: session.role,
    schema,
    relkind: 'c',
    persistence: 'p',
    columns,
    storage: 0,
    layouts: [],
    constraints: [],
    indexes: [],
    rowType,
  }
  saved(session, relation)
  return { tag: 'CREATE TYPE' }
}

function* createDomain(session: DdlContext, node: any): Command {
  const { schema, name } = placeOf(session, nameParts(node.domainname))
  requireFreeType(session, schema, name)
  const context = contextOf(session)
  const base = resolveTypeName(context, node.typeName)
  requireTypeUsage(session, base.type)
  let notNull = false
  let notNullName: string | undefined
  let defaultExpr = defaultOfType(session.catalog, base.type)
  const checks: NonNullable<TypeDescriptor['checks']>[number][] = []
  for (const c of ((node.constraints ?? []) as any[]).map((n) => n.Constraint)) {
    if (c.contype === 'CONSTR_NOTNULL') [notNull, notNullName] = [true, c.conname]
    else if (c.contype === 'CONSTR_DEFAULT') defaultExpr = domainDefault(session, c.raw_expr, base)
    else if (c.contype === 'CONSTR_CHECK') checks.push(domainCheck(session, c, base, { name, checks }))
  }
  addType(session, (oid, array) => ({
    kind: 'type',
    form: 'domain',
    oid,
    name,
    owner: session.role,
    schema,
    array,
    base: base.type,
    typmod: base.typmod,
    collation: node.collClause && declaredCollation(context, base.type, node.collClause.collname),
    notNull,
    default: defaultExpr,
    checks,
  }))
  // PostgreSQL 15 accepts and discards the name.
  if (notNullName !== undefined && !checks.some((c) => c.name === notNullName))
    nameNotNull(session, session.catalog.typeNamed(schema, name)!, notNullName)
  return { tag: 'CREATE DOMAIN' }
}

function domainDefault(session: DdlContext, node: Node, base: { type: number; typmod: number }): Expr | undefined {
  const context = contextOf(session)
  const scope = new QueryScope(context, undefined)
  scope.clause = 'default'
  const raw = bindExpr(scope, node)
  const expr = tryCoerce(context, raw, base.type, base.typmod, 'assignment')
  if (expr === undefined)
    throw new DbError('datatype_mismatch', `default expression is of type ${formatType(context, raw.type, -1)}`)
  return stripped(session, expr)
}

/** Returns the given name, or else a free one. Throws duplicate_object. */
export function domainCheckName(
  domain: Pick<TypeDescriptor, 'name' | 'checks' | 'notNullConstraint'>,
  given?: string,
): string {
  for (let n = 0; ; n++) {
    const name = given ?? objectName([domain.name], `check${n || ''}`)
    if (![...(domain.checks ?? []), domain.notNullConstraint].some((c) => c?.name === name)) return name
    if (given !== undefined)
      throw new DbError('duplicate_object', `constraint "${given}" for domain "${domain.name}" already exists`)
  }
}

/** VALUE stands for the value tested. */
function domainCheck(
  session: DdlContext,
  c: any,
  base: { type: number; typmod: number },
  domain: Pick<TypeDescriptor, 'name' | 'checks' | 'notNullConstraint'>,
): NonNullable<TypeDescriptor['checks']>[number] {
  const context = contextOf(session)
  const scope = new QueryScope(context, undefined)
  scope.clause = 'check'
  const entry = scope.addEntry({
    kind: 'result',
    alias: '',
    explicitAlias: false,
    columns: [{ name: 'value', ...base }],
  })
  scope.namespace = [{ entry, byAlias: false, byColumn: true, lateralOnly: false, usable: true }]
  const bound = coerceBoolean(context, bindExpr(scope, c.raw_expr), 'CHECK')
  const check = JSON.parse(JSON.stringify(stripped(session, bound)), (_key, value) =>
    value !== null && typeof value === 'object' && value.kind === 'var'
      ? { kind: 'casevalue', type: value.type, typmod: value.typmod }
      : value,
  )
  return {
    oid: session.newOid(),
    name: domainCheckName(domain, c.conname),
    check,
    validated: c.skip_validation !== true,
  }
}

function* alterDomain(session: DdlContext, node: any): Command {
  const context = contextOf(session)
  const parts = nameParts(node.typeName)
  const oid = findType(context, parts)
  const type = oid === undefined ? undefined : session.catalog.type(oid)
  if (type === undefined || type.form !== 'domain')
    throw new DbError('undefined_object', `type "${parts.join('.')}" does not exist`)
  requireTypeOwner(session, type)
  const base = { type: type.base!, typmod: type.typmod ?? -1 }
  const change = (d: Partial<TypeDescriptor>) => session.change('type', type.oid, { ...type, ...d })
  const added = node.def?.Constraint
  const dropsNotNull = node.subtype === 'X' && namesNotNull(type, node.name)
  switch (added?.contype === 'CONSTR_NOTNULL' ? 'O' : dropsNotNull ? 'N' : node.subtype) {
    case 'T':
      setDomainDefault(session, type, node.def && domainDefault(session, node.def, base))
      break
    case 'N':
      change({ notNull: false, notNullConstraint: undefined })
      break
    case 'O':
      if (added?.conname !== undefined && !type.notNull) nameNotNull(session, type, added.conname)
      else change({ notNull: true })
      yield* checkValues(session, type, 'not null')
      break
    case 'C':
      change({
        checks: [...(type.checks ?? []), domainCheck(session, added, base, type)],
      })
      if (!added.skip_validation)
        yield* checkValues(session, type, session.catalog.type(type.oid)!.checks!.at(-1)!.check)
      break
    case 'X': {
      const checks = (type.checks ?? []).filter((c) => c.name !== node.name)
      if (checks.length === (type.checks ?? []).length && !node.missing_ok)
        throw new DbError('undefined_object', `constraint "${node.name}" of domain "${type.name}" does not exist`)
      change({ checks })
      break
    }
    default:
      if (namesNotNull(type, node.name))
        throw new DbError(
          'wrong_object_type',
          `constraint "${node.name}" of domain "${type.name}" is not a check constraint`,
        )
      if (!type.checks?.some(({ name }) => name === node.name))
        throw new DbError('undefined_object', `constraint "${node.name}" of domain "${type.name}" does not exist`)
      change({ checks: (type.checks ?? []).map((c) => (c.name === node.name ? { ...c, validated: true } : c)) })
      for (const { name, check } of type.checks ?? []) if (name === node.name) yield* checkValues(session, type, check)
  }
  return { tag: 'ALTER DOMAIN' }
}

/** Validates the stored values of a domain against one constraint. Raises check_violation, not_null_violation. */
function* checkValues(
  session: DdlContext,
  domain: TypeDescriptor,
  added: Expr | 'not null',
): Generator<Step, void, void> {
  const holds = holding(session, domain.oid)
  const isDomain = (type: number): boolean => {
    const t = session.catalog.type(type)
    return t !== undefined && (t.oid === domain.oid || (t.form === 'domain' && isDomain(t.base!)))
  }
  for (const { oid, relkind, columns } of session.catalog.mentioning('relation', typesHolding(session, domain.oid))) {
    if (relkind !== 'r' && relkind !== 'm') continue
    const held = columns.filter((c) => !c.dropped && holds(c.type))
    if (held.length === 0) continue
    yield* lockRelation(session, oid, share)
    const table = session.catalog.relation(oid)
    if (table === undefined) continue
    const part = held.find((c) => !isDomain(c.type))
    if (part !== undefined)
      throw new DbError(
        'feature_not_supported',
        `cannot alter type "${domain.name}" because column "${table.name}.${part.name}" uses it`,
      )
    // The checks are the code of the domain's owner, so they must not get the privileges of the table's.
    for (const column of held) yield* asOwner(session, domain.owner, () => checkColumn(session, table, column, added))
    // Who has not heard of the change is stopped by the table's fence.
    session.change('relation', oid, table)
  }
}

function* checkColumn(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
  added: Expr | 'not null',
): Generator<Step, void, void> {
  const truth = { type: boolOid, typmod: -1 }
  const then: Expr = { kind: 'const', text: 't', ...truth }
  // A check reads VALUE as a CASE reads its operand.
  const where: Expr =
    added === 'not null'
      ? isFalse(isNotNull(column))
      : {
          kind: 'case',
          arg: columnVar(column),
          whens: [{ when: isFalse(added), then }],
          otherwise: undefined,
          ...truth,
        }
  yield* forEachFound(session, table, { where }, () => {
    const values = added === 'not null' ? 'null values' : 'values that violate the new constraint'
    throw new DbError(
      added === 'not null' ? 'not_null_violation' : 'check_violation',
      `column "${column.name}" of table "${table.name}" contains ${values}`,
      { ...tableFields(session.catalog, table), column: column.name },
    )
  })
}
