/** The order in which the actions of one ALTER TABLE run, which is not the written one. */
import type { AlterTableCmd, ColumnDef, Constraint, Node } from '@pgsql/types'

/** By the kind of constraint or action. All others follow. */
const laterPasses: Readonly<Record<string, number>> = {
  AT_DropOf: 3,
  AT_AddColumn: 3,
  AT_SetExpression: 4,
  AT_SetNotNull: 5,
  CONSTR_NOTNULL: 5,
  CONSTR_PRIMARY: 6,
  CONSTR_UNIQUE: 6,
  CONSTR_EXCLUSION: 6,
  AT_AddConstraint: 7,
  AT_AddIdentity: 7,
}

const columnOf = ({ def }: AlterTableCmd): ColumnDef | undefined =>
  def && 'ColumnDef' in def ? def.ColumnDef : undefined
const constraintOf = (node: Node | undefined): Constraint | undefined =>
  node && 'Constraint' in node ? node.Constraint : undefined
const mentions = (tree: unknown, sval: string | undefined): boolean =>
  JSON.stringify(tree).includes(JSON.stringify({ String: { sval } }))

/** Sorts actions into PostgreSQL's passes: drops, changes of type (one action that has them `together`), then `laterPasses`. */
export function inOrder(cmds: readonly AlterTableCmd[], retyped: readonly AlterTableCmd[]): AlterTableCmd[] {
  const using = retyped.map((cmd) => columnOf(cmd)!.raw_default)
  const passOf = (cmd: AlterTableCmd): number => {
    const { subtype = '', name, def } = cmd
    // A column that a USING may read stays until then.
    if (subtype === 'AT_DropColumn') return mentions(using, name) ? 2 : 0
    if (subtype === 'AT_ColumnDefault') return def === undefined ? 0 : laterPasses.AT_AddConstraint
    if (subtype === 'AT_AlterColumnType') return 1
    if (/^AT_Drop(Constraint|NotNull|Identity|Expression)$/.test(subtype)) return 0
    if (servesNewColumn(cmd, cmds)) return laterPasses.AT_AddColumn
    return laterPasses[constraintOf(def)?.contype ?? ''] ?? laterPasses[subtype] ?? 8
  }
  const actions = cmds.filter((cmd) => !retyped.includes(cmd)).flatMap(withLaterChecks)
  const retyping = retyped.slice(0, 1).map((first) => ({ ...first, together: retyped }))
  return [...actions, ...retyping].sort((a, b) => passOf(a) - passOf(b))
}

const columnsAfter = (at: number, cmds: readonly AlterTableCmd[]): ColumnDef[] =>
  cmds.slice(at + 1).flatMap((cmd) => (cmd.subtype === 'AT_AddColumn' ? columnOf(cmd)! : []))

/** A key stays in its written place if a later new column may reference it. */
function servesNewColumn(cmd: AlterTableCmd, cmds: readonly AlterTableCmd[]): boolean {
  const key = constraintOf(cmd.def)
  if (key?.contype !== 'CONSTR_PRIMARY' && key?.contype !== 'CONSTR_UNIQUE') return false
  const later = columnsAfter(cmds.indexOf(cmd), cmds)
  return JSON.stringify(later).includes('CONSTR_FOREIGN') && !later.some(({ colname }) => mentions(key, colname))
}

/** A new column's CHECK becomes an action of its own if it reads a column that a later action adds. */
function withLaterChecks(cmd: AlterTableCmd, at: number, cmds: readonly AlterTableCmd[]): AlterTableCmd[] {
  if (cmd.subtype !== 'AT_AddColumn' || cmd.missing_ok) return [cmd]
  const { constraints = [] } = columnOf(cmd)!
  const moved = constraints.filter(
    (node) =>
      constraintOf(node)!.contype === 'CONSTR_CHECK' &&
      columnsAfter(at, cmds).some(({ colname }) => mentions(node, colname)),
  )
  const column = { ...columnOf(cmd), constraints: constraints.filter((node) => !moved.includes(node)) }
  return [
    { ...cmd, def: { ColumnDef: column } },
    ...moved.map((def) => ({ subtype: 'AT_AddConstraint' as const, def })),
  ]
}
