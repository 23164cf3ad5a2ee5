/** A new session's settings: those of ALTER SYSTEM, the defaults of the database and the role, then the client's startup parameters. */

import type { CallContext } from '../contexts.ts'
import { maySettleAs, requireSettable } from './roles.ts'
import { requireImplemented, settingFacts } from './settings.ts'
import { startupOptions } from './startup-options.ts'
import { SystemSettings } from './system-settings.ts'

export function initializeSettings(session: CallContext): void {
  const { options, databaseOid, role } = session
  session.database.service(SystemSettings).applyTo(session)
  if (options.isCopy) return
  session.settings.initialize('session_authorization', options.user)
  const locale = session.database.catalog(databaseOid).database(databaseOid)?.locale
  if (locale?.provider === 'c')
    for (const name of ['lc_collate', 'lc_ctype']) session.settings.initialize(name, locale.name)
  if (session.database.inRecovery) session.settings.initialize('in_hot_standby', 'on')
  for (const [of, where] of [
    [0, 0],
    [0, databaseOid],
    [role, 0],
    [role, databaseOid],
  ]) {
    for (const text of session.catalog.setting(of, where)?.values ?? []) {
      const [, name, value] = /^(.*?)=(.*)$/s.exec(text)!
      // Earlier releases stored any text for this setting.
      if (name === 'plpgsql.variable_conflict' && !settingFacts.get(name)!.values.includes(value.toLowerCase()))
        continue
      if (maySettleAs(session, name, value)) session.settings.initialize(name, value)
    }
  }
  for (const [name, value] of options.parameters) {
    for (const [n, v] of name === 'options' ? startupOptions(value) : [[name, value]]) {
      requireSettable(session, n, v)
      requireImplemented(n, v)
      session.settings.initialize(n, v)
    }
  }
}
