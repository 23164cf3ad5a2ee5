/** CREATE, ALTER and DROP OPERATOR. */

import type {
  AlterObjectSchemaStmt,
  AlterOwnerStmt,
  DefElem,
  DefineStmt,
  DropStmt,
  Node,
  ObjectWithArgs,
} from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { candidatesNamed, operatorsNamed, signature } from '../../bind/calls.ts'
import { formatType, nameParts, resolveTypeName } from '../../bind/type-name.ts'
import type { OperatorDescriptor, OperatorName } from '../../catalog/descriptors.ts'
import { linkedOperator, operatorsIn, schemaOfOperator } from '../../catalog/operators.ts'
import type { FunctionRow } from '../../functions/function.ts'
import type { OperatorRow } from '../../functions/registry.ts'
import { requireBuiltinExecute, requireExecute } from '../../plan/query-privileges.ts'
import { boolOid, int2Oid, int4Oid, oidOid } from '../../types/oids.ts'
import { requireDroppable, requireNewOwner, requireOwner, requireTypeUsage } from '../access/privileges.ts'
import { roleOf } from '../access/roles.ts'
import { type Command, type CommandTable, contextOf, type DdlContext, targetSchema } from '../context.ts'
import { catalogObject } from '../dependency/dependency-graph.ts'
import { dropObjects } from '../dependency/drop-objects.ts'
import { optionText } from '../publication/publications.ts'

export const operatorCommands: CommandTable = {
  'DefineStmt OBJECT_OPERATOR': { transactional: 'inside', writes: true, run: create },
  'DropStmt OBJECT_OPERATOR': { transactional: 'inside', writes: true, run: drop },
  'AlterOwnerStmt OBJECT_OPERATOR': { transactional: 'inside', writes: true, run: setOwner },
  'AlterObjectSchemaStmt OBJECT_OPERATOR': { transactional: 'inside', writes: true, run: setSchema },
}

const internalOid = 2281
const attributes = /^(leftarg|rightarg|function|procedure|commutator|negator|restrict|join|hashes|merges)$/
/** What each hint lets an operator do, and whether it needs two operands and a boolean result. */
const hints = [
  ['commutator', 'have commutators', true, false],
  ['negator', 'have negators', false, true],
  ['restrict', 'have restriction selectivity', false, true],
  ['join', 'have join selectivity', true, true],
  ['merges', 'merge join', true, true],
  ['hashes', 'hash', true, true],
] as const

const invalid = (message: string, detail?: string): DbError =>
  new DbError('invalid_function_definition', message, { detail })

function nameIn({ arg, defname }: DefElem): string[] {
  if (arg === undefined) throw new DbError('syntax_error', `${defname} requires a parameter`)
  if ('TypeName' in arg) return nameParts(arg.TypeName.names)
  if ('List' in arg) return nameParts(arg.List.items)
  if ('String' in arg) return nameParts([arg])
  throw new DbError('syntax_error', `argument of ${defname} must be a name`)
}

function operandIn(session: DdlContext, option: DefElem | undefined): number {
  if (option === undefined) return 0
  const { arg } = option
  const name = arg && 'TypeName' in arg ? arg.TypeName : { names: nameIn(option).map((sval) => ({ String: { sval } })) }
  if (name.setof) throw invalid('SETOF type not allowed for operator argument')
  return requireTypeUsage(session, resolveTypeName(contextOf(session), name).type)
}

function functionIn(session: DdlContext, option: DefElem, types: readonly number[]): FunctionRow {
  const [context, name] = [contextOf(session), nameIn(option)]
  const row = candidatesNamed(context, name).find(({ args, kind }) => kind === 'f' && String(args) === String(types))
  if (row === undefined)
    throw new DbError('undefined_function', `function ${signature(context, name, types)} does not exist`)
  const own = session.catalog.function(row.oid)
  if (own === undefined) requireBuiltinExecute(session.rights, row)
  else requireExecute(session.rights, own)
  return row
}

function findOperator(
  session: DdlContext,
  name: readonly string[],
  left: number,
  right: number,
): OperatorRow | undefined {
  return operatorsNamed(contextOf(session), name).find((row) => row.left === left && row.right === right)
}

function linkIn(
  session: DdlContext,
  option: DefElem | undefined,
  left: number,
  right: number,
): OperatorName | undefined {
  if (option === undefined) return undefined
  const parts = nameIn(option)
  const name = parts.at(-1)!
  const other = findOperator(session, parts, left, right)
  if (other === undefined) return { schema: targetSchema(session, parts.at(-2), false).oid, name }
  requireOwner(session, session.catalog.operator(other.oid)?.owner ?? 10, `operator ${name}`)
  return { schema: schemaOfOperator(session.catalog, other.oid), name }
}

function saveUnderNewName(session: DdlContext, operator: OperatorDescriptor): void {
  const { oid, name, leftType, rightType } = operator
  if (operatorsIn(session.catalog, operator).some((o) => o.oid !== oid && o.left === leftType && o.right === rightType))
    throw new DbError('duplicate_function', `operator ${name} already exists`)
  session.change('operator', oid, operator)
}

function* create(session: DdlContext, node: DefineStmt): Command {
  const parts = nameParts(node.defnames)
  const [name, schema] = [parts.at(-1)!, targetSchema(session, parts.at(-2), false).oid]
  const options: Record<string, DefElem | undefined> = {}
  for (const option of node.definition!.flatMap((one) => ('DefElem' in one ? one.DefElem : [])))
    if (attributes.test(option.defname!)) options[option.defname!] = option
    else session.notice(`operator attribute "${option.defname}" not recognized`, 'WARNING')
  for (const flag of ['hashes', 'merges'])
    if (/^(false|off|0)$/i.test(optionText(options[flag] ?? {}) ?? '')) options[flag] = undefined
  const code = options.function ?? options.procedure
  if (code === undefined) throw invalid('operator function must be specified')
  const [leftType, rightType] = [operandIn(session, options.leftarg), operandIn(session, options.rightarg)]
  if (leftType === 0 && rightType === 0) throw invalid('operator argument types must be specified')
  if (rightType === 0)
    throw invalid('operator right argument type must be specified', 'Postfix operators are not supported.')
  const { oid: func, result, returnsSet } = functionIn(session, code, [leftType, rightType].filter(Boolean))
  if (returnsSet)
    throw new DbError('feature_not_supported', 'set-returning operators are not supported', {
      hint: 'Call the function.',
    })
  for (const [hint, ability, isBinary, isBoolean] of hints) {
    if (options[hint] && isBinary && leftType === 0) throw invalid(`only binary operators can ${ability}`)
    if (options[hint] && isBoolean && result !== boolOid) throw invalid(`only boolean operators can ${ability}`)
  }
  const negator = linkIn(session, options.negator, leftType, rightType)
  if (negator?.name === name && negator.schema === schema)
    throw invalid('operator cannot be its own negator or sort operator')
  const estimator = (option: DefElem | undefined, ...last: number[]): number =>
    option === undefined ? 0 : functionIn(session, option, [internalOid, oidOid, internalOid, ...last]).oid
  saveUnderNewName(session, {
    kind: 'operator',
    oid: session.newOid(),
    name,
    schema,
    owner: session.role,
    leftType,
    rightType,
    result,
    func,
    commutator: linkIn(session, options.commutator, rightType, leftType),
    negator,
    restrictEstimator: estimator(options.restrict, int4Oid),
    joinEstimator: estimator(options.join, int2Oid, internalOid),
    hashes: options.hashes !== undefined,
    merges: options.merges !== undefined,
  })
  return { tag: 'CREATE OPERATOR' }
}

function operatorOf(session: DdlContext, object: Node): OperatorDescriptor {
  const { objname, objargs } = (object as { ObjectWithArgs: ObjectWithArgs }).ObjectWithArgs
  const [context, name] = [contextOf(session), nameParts(objname)]
  const [left, right] = objargs!.map((arg) =>
    arg && 'TypeName' in arg ? resolveTypeName(context, arg.TypeName).type : 0,
  )
  if (right === 0) throw new DbError('syntax_error', 'postfix operators are not supported')
  const row = findOperator(session, name, left, right)
  const call = `${left === 0 ? '' : `${formatType(context, left, -1)} `}${name.join('.')} ${formatType(context, right, -1)}`
  if (row === undefined) throw new DbError('undefined_function', `operator does not exist: ${call}`)
  const operator = session.catalog.operator(row.oid)
  if (operator === undefined)
    throw new DbError('feature_not_supported', `changing the built-in operator ${call} is not supported`)
  return operator
}

/** Returns the operator that a command names, if the session may change it. */
export function ownOperator(session: DdlContext, object: Node): OperatorDescriptor {
  const operator = operatorOf(session, object)
  requireOwner(session, operator.owner, `operator ${operator.name}`)
  return operator
}

function* setOwner(session: DdlContext, node: AlterOwnerStmt): Command {
  const operator = ownOperator(session, node.object!)
  const owner = roleOf(session, node.newowner).oid
  requireNewOwner(session, owner, operator.schema)
  session.change('operator', operator.oid, { ...operator, owner })
  return { tag: 'ALTER OPERATOR' }
}

function* setSchema(session: DdlContext, node: AlterObjectSchemaStmt): Command {
  const { oid, name } = ownOperator(session, node.object!)
  const schema = targetSchema(session, node.newschema, false).oid
  for (const link of ['commutator', 'negator'] as const)
    for (const other of session.catalog.all('operator'))
      if (other[link] && linkedOperator(session.catalog, other, link) === oid)
        session.change('operator', other.oid, { ...other, [link]: { schema, name } })
  saveUnderNewName(session, { ...session.catalog.operator(oid)!, schema })
  return { tag: 'ALTER OPERATOR' }
}

/** Resolves the objects of a DROP. IF EXISTS also skips those whose schema or types do not exist. */
export function skippingMissing<T>(session: DdlContext, node: DropStmt, resolve: (object: Node) => T): T[] {
  return node.objects!.flatMap((object) => {
    try {
      return [resolve(object)]
    } catch (error) {
      if (!node.missing_ok || !(error instanceof DbError) || !/^(42704|42883|3F000)$/.test(error.sqlstate)) throw error
      session.notice(`${error.message}, skipping`)
      return []
    }
  })
}

function* drop(session: DdlContext, node: DropStmt): Command {
  const operators = skippingMissing(session, node, (object) => operatorOf(session, object))
  for (const operator of operators) requireDroppable(session, operator, `operator ${operator.name}`)
  yield* dropObjects(
    session,
    operators.map((operator) => catalogObject(operator)),
    node.behavior === 'DROP_CASCADE',
  )
  return { tag: 'DROP OPERATOR' }
}
