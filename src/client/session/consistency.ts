/**
 * The `consistency` option: overrides `lattice.consistency` on a session for one call.
 *
 * An override stays on its session until a call wants another level or none, so a run of calls at one level costs one
 * extra round trip. It is a SET outside a transaction block and a SET LOCAL inside one. BEGIN removes the former first.
 */
import { DbError } from '../../base/index.ts'
import type { Consistency } from '../client.ts'
import type { Channel } from '../connection/channel.ts'
import { appliedSetting } from './session-settings.ts'
import { controlsSession, rollsBack } from './statement-traits.ts'

const setting = 'lattice.consistency'
const namesSetting = /lattice\.consistency/i
const levels: readonly Consistency[] = ['one', 'two', 'quorum', 'local_quorum', 'all']

interface Override {
  readonly level: Consistency
  /** In a transaction block: the level that it replaced. */
  readonly replaced?: string
}

const overrides = new WeakMap<Channel, Override>()
/** Sessions whose open transaction block has set the level itself. */
const explicitBlocks = new WeakSet<Channel>()

/** Throws invalid_parameter_value. */
export function checkConsistency(level: Consistency | undefined): void {
  if (level === undefined || levels.includes(level)) return
  throw new DbError('invalid_parameter_value', `invalid value for option "consistency": "${String(level)}"`, {
    hint: `Available values: ${levels.join(', ')}.`,
  })
}

export async function beginAtLevel(channel: Channel, begin: string, level: Consistency): Promise<void> {
  explicitBlocks.add(channel)
  await channel.script(`${begin}; ${setLocal(level)}`)
}

function setLocal(level: string): string {
  return `SET LOCAL ${setting} = '${level}'`
}

/** Prepares a session to run `text` at a level, or at its own if none is given. Returns undefined if it is ready. */
export function useConsistency(
  channel: Channel,
  text: string,
  wanted: Consistency | undefined,
): Promise<void> | undefined {
  if (channel.status === 'I') explicitBlocks.delete(channel)
  if (namesSetting.test(text) && controlsSession.test(text)) explicitBlocks.add(channel)
  if (wanted === undefined && !overrides.has(channel)) return undefined
  // A failed block can only roll back. That undoes the override, because SAVEPOINT never runs under one.
  const undone = channel.status !== 'T' || rollsBack.test(text)
  if (undone && overrides.get(channel)?.replaced !== undefined) overrides.delete(channel)
  const level = controlsSession.test(text) ? undefined : wanted
  if (channel.status === 'E' || level === overrides.get(channel)?.level) return undefined
  return channel.status === 'T' ? changeInBlock(channel, level) : change(channel, level)
}

/** Call when all of a session's settings are reset. */
export function forgetConsistency(channel: Channel): void {
  overrides.delete(channel)
}

async function change(channel: Channel, level: Consistency | undefined): Promise<void> {
  const value = level ?? appliedSetting(channel, setting)
  await channel.script(value === undefined ? `RESET ${setting}` : `SET ${setting} = '${value}'`)
  if (level === undefined) overrides.delete(channel)
  else overrides.set(channel, { level })
}

async function changeInBlock(channel: Channel, level: Consistency | undefined): Promise<void> {
  const replaced = overrides.get(channel)?.replaced
  // Stream tables tell the default from an explicit `quorum`, which SHOW does not.
  const wasDefault =
    replaced === 'quorum' && appliedSetting(channel, setting) === undefined && !explicitBlocks.has(channel)
  const set = level === undefined && wasDefault ? `SET LOCAL ${setting} TO DEFAULT` : setLocal(level ?? replaced!)
  const [shown] = await channel.script(`SHOW ${setting}; ${set}`)
  if (level === undefined) overrides.delete(channel)
  else overrides.set(channel, { level, replaced: replaced ?? shown.rows[0][setting] })
}
