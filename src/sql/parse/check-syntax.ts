/**
 * Rejects every node, field and enum value of a parse tree that supported-nodes.ts does not list. The parser has
 * PostgreSQL 18's grammar, and a clause that is ignored changes the meaning of its statement.
 */
import { DbError } from '../../base/index.ts'
import { characterPosition, type Node } from './parser.ts'
import { describe } from './statement-names.ts'
import { enumValues, ignoredFields, readFields } from './supported-nodes.ts'
import { type Restriction, restrictions } from './syntax-restrictions.ts'

interface NodeRule {
  readonly fields: ReadonlyMap<string, FieldRule>
  readonly restriction: Restriction<object> | undefined
}

interface FieldRule {
  readonly isIgnored?: boolean
  readonly type?: string
  readonly values?: readonly string[]
}

/** The SQL for rejected nodes, fields and enum values whose names do not spell it. */
const clauseNames: Readonly<Record<string, string>> = {
  RangeTableFunc: 'XMLTABLE',
  TRANS_STMT_PREPARE: 'PREPARE TRANSACTION',
}

const words = (list: string): string[] => list.match(/\S+/g) ?? []
const rules = new Map<string, NodeRule>()

function ruleOf(type: string): NodeRule | undefined {
  const known = rules.get(type)
  if (known !== undefined || !Object.hasOwn(readFields, type)) return known
  const fields = new Map<string, FieldRule>([['location', { isIgnored: true }]])
  for (const [name, of] of words(readFields[type]).map((field) => field.split(':')))
    fields.set(name, of in enumValues ? { values: words(enumValues[of]) } : { type: of })
  for (const field of ignoredFields.flatMap((group) => words(group.fields)))
    if (field.startsWith(`${type}.`)) fields.set(field.slice(type.length + 1), { isIgnored: true })
  const restriction = restrictions[type as keyof typeof restrictions] as NodeRule['restriction']
  return rules.set(type, { fields, restriction }).get(type)
}

function clauseName(name: string): string {
  if (name in clauseNames || name.includes('.')) return clauseNames[name] ?? `the clause ${name}`
  return describe(name.replace(/^AT_/, 'ALTER TABLE … ').replace(/^TRANS_STMT_/, '')).replaceAll('_', ' ')
}

/**
 * Throws feature_not_supported.
 * @param database the only one that qualified names may refer to
 * @param text the text that the tree's locations refer to, or empty
 */
export function checkSyntax(statement: Node, database: string | undefined, text = ''): void {
  // A chain of operators is too deep for recursion.
  const nodes: Record<string, unknown>[] = []
  const types: string[] = []
  const push = (type: string, node: unknown): void => {
    // `Bound` holds an expression that is already bound.
    if (type === 'Bound') return
    types.push(type === 'InvalidateConstraintsStmt' ? 'UpdateStmt' : type)
    nodes.push(node as Record<string, unknown>)
  }
  const pushWrapped = (wrapper: object): void => {
    for (const type in wrapper) push(type, wrapper[type as never])
  }
  const visit = (type: string, node: Record<string, unknown>): void => {
    const rule = ruleOf(type)
    if (rule === undefined) throw unsupported(clauseName(type))
    for (const name in node) {
      const value = node[name]
      const field = rule.fields.get(name)
      if (value === undefined || field?.isIgnored) continue
      if (field === undefined && name.endsWith('_location')) continue
      if (field === undefined) throw unsupported(clauseName(`${type}.${name}`))
      if (field.values?.includes(value as string) === false) throw unsupported(clauseName(value as string))
      if (field.type !== undefined) push(field.type, value)
      else if (Array.isArray(value)) for (const item of value) pushWrapped(item)
      else if (typeof value === 'object') pushWrapped(value!)
    }
    const clause = rule.restriction?.(node, database)
    if (clause) throw unsupported(clause)
  }
  pushWrapped(statement)
  while (nodes.length > 0) {
    const node = nodes.pop()!
    try {
      visit(types.pop()!, node)
    } catch (error) {
      const at = Number(node.location)
      if (error instanceof DbError && at >= 0 && text !== '') error.position = characterPosition(text, at)
      throw error
    }
  }
}

function unsupported(clause: string): DbError {
  return new DbError('feature_not_supported', `${clause} is not supported`, {
    hint: 'Rewrite the statement without it. COMPAT.md lists the supported features.',
  })
}
