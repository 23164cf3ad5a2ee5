/**
 * ALTER ROLE … SET and ALTER DATABASE … SET: what sessions begin with. A role's settings count more than a database's, those
 * of a role in one database most.
 *
 * Not here: SET (commands/set-commands.ts).
 */
import { DbError } from '../../../base/index.ts'
import { requireSettable } from '../../session/settings/roles.ts'
import { settingText } from '../../session/settings/setting-text.ts'
import { checkSetting, settingFacts } from '../../session/settings/settings.ts'
import { membershipSetting, restoreMemberships } from '../access/memberships.ts'
import { requireOwner } from '../access/privileges.ts'
import { groupNamed, requireRoleAdmin, roleOf } from '../access/roles.ts'
import type { Command, CommandTable, DdlContext } from '../context.ts'
import { databaseOf } from './databases.ts'

export const defaultSettingCommands: CommandTable = {
  AlterRoleSetStmt: { transactional: 'inside', writes: true, run: setForRole },
  AlterDatabaseSetStmt: { transactional: 'inside', writes: true, run: setForDatabase },
}

function databaseOid(session: DdlContext, name: string | undefined): number {
  return name === undefined ? 0 : databaseOf(session, name).oid
}

function* setForRole(session: DdlContext, node: any): Command {
  const of = node.role === undefined ? undefined : roleOf(session, node.role)
  const role = of?.oid ?? 0
  if (of === undefined && !session.rights.superuser)
    throw new DbError('insufficient_privilege', 'must be superuser to alter settings globally')
  if (of !== undefined && (of.oid !== session.role || of.superuser)) requireRoleAdmin(session, of)
  const { name, args } = node.setstmt
  if (of !== undefined && name === membershipSetting && args !== undefined)
    restoreMemberships(session, of, settingText(name, args), (group) => groupNamed(session, group).oid)
  else change(session, role, databaseOid(session, node.database), node.setstmt)
  return { tag: 'ALTER ROLE' }
}

function* setForDatabase(session: DdlContext, node: any): Command {
  const oid = databaseOid(session, node.dbname)
  requireOwner(session, session.catalog.database(oid)!.owner, `database ${node.dbname}`)
  change(session, 0, oid, node.setstmt)
  return { tag: 'ALTER DATABASE' }
}

function change(session: DdlContext, oid: number, database: number, node: any): void {
  const values = settingsWith(session, session.catalog.setting(oid, database)?.values ?? [], node)
  session.change('setting', oid, values.length === 0 ? undefined : { kind: 'setting', oid, database, values }, database)
}

/** Settings as name=value after a SET or RESET that is written about them. */
export function settingsWith(
  session: DdlContext,
  before: readonly string[],
  { name, args, kind }: any,
): readonly string[] {
  // Only a superuser removes the limits that a superuser has set.
  const isProtected = (v: string): boolean => settingFacts.get(v.split('=')[0].toLowerCase())?.context === 'superuser'
  if (kind === 'VAR_RESET_ALL') return session.rights.superuser ? [] : before.filter(isProtected)
  if (isProtected(name)) requireSettable(session, name, undefined)
  const others = before.filter((v) => !v.toLowerCase().startsWith(`${String(name).toLowerCase()}=`))
  if (kind !== 'VAR_SET_VALUE' && kind !== 'VAR_SET_CURRENT') return others
  const text = kind === 'VAR_SET_CURRENT' ? session.settings.show(name) : settingText(name, args)
  checkSetting(name, text)
  requireSettable(session, name, text)
  return [...others, `${settingFacts.get(name.toLowerCase())?.name ?? name}=${text}`]
}
