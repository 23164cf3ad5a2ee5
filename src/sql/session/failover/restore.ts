/** Gives a session the image that its client has kept. The client may have changed it, so each setting needs its privilege. */
import { DbError, type Step } from '../../../base/index.ts'
import { awaited } from '../../execute/awaited.ts'
import type { SessionImage, SettingPairs } from '../../ports/session-image.ts'
import type { CommandContext } from '../contexts.ts'
import { applyImage } from '../session-image.ts'
import { requireSettable, setParameter } from '../settings/roles.ts'
import { checkSetting, settingFacts } from '../settings/settings.ts'
import { asOfSetting } from '../transaction/as-of.ts'

/** Applied last and in this order, because each may drop the privilege to set the others. */
const identity = ['session_authorization', 'role']
/** An administrator's limits and logging follow the new login. */
const administered = /^(lattice\.|log_)/

/** The session must have no transaction. Throws if its role may no longer have that state. */
export function* restoreImage(session: CommandContext, image: SessionImage): Generator<Step, void, void> {
  const { settings, notifications, currvals, catalog } = session
  settings.restore({ values: new Map(), initial: settings.save().initial })
  if (image.defaults !== undefined)
    settings.restore({ values: new Map(), initial: defaultsOf(session, image.defaults) })
  const [sessionRole, role] = (image.roles ?? []).map((oid) => catalog.role(oid)?.name)
  const renamed = new Map([
    ['session_authorization', sessionRole],
    ['role', role],
  ])
  for (const [name, value] of image.settings?.toSorted(([a], [b]) => identity.indexOf(a) - identity.indexOf(b)) ?? []) {
    const present = value === 'none' || catalog.roleNamed(value) ? value : (renamed.get(name) ?? value)
    setParameter(
      session,
      name,
      name === asOfSetting && value ? yield* awaited(session, session.asOf.load(value)) : present,
      false,
    )
  }
  settings.commit()
  if (image.roles !== undefined && (image.roles[0] !== session.sessionRole || image.roles[1] !== session.role))
    throw new DbError('invalid_authorization_specification', 'the role of the session was dropped or renamed')
  session.statements.clear()
  currvals.clear()
  session.memory.requireForCall(
    4 * JSON.stringify(image.statements ?? []).length + 300 * (image.statements?.length ?? 0),
  )
  const { sequences, newestSeen } = session.replay.seals!.open<SessionImage>('image', image.sealed ?? '') ?? {}
  applyImage(session, { statements: image.statements, sequences, newestSeen })
  for (const [oid, value] of currvals.values) session.sequences.skipPast(catalog.relation(oid)?.storage ?? 0, value)
  for (const channel of image.channels ?? []) notifications.listen(channel)
  notifications.commit()
}

function defaultsOf(session: CommandContext, pairs: SettingPairs): Map<string, string> {
  const wanted = new Map(pairs.map(([name, value]) => [name.toLowerCase(), value]))
  const defaults = new Map(session.settings.save().initial)
  for (const name of new Set([...wanted.keys(), ...defaults.keys()])) {
    const value = wanted.get(name)
    const context = identity.includes(name) ? 'user' : (settingFacts.get(name)?.context ?? 'user')
    if (value === defaults.get(name) || (context !== 'user' && context !== 'superuser')) continue
    try {
      requireSettable(session, name, value)
      if (value === undefined) defaults.delete(name)
      else defaults.set(name, checkSetting(name, value))
    } catch (error) {
      if (!(error instanceof DbError) || !administered.test(name)) throw error
    }
  }
  return defaults
}
