/** The role and settings of one live query. Its session assumes them, as by SET LOCAL, while it works for that query. */
import { isCustomSetting, isIdentitySetting } from '../../base/identity-settings.ts'
import { DbError } from '../../base/index.ts'
import type { CallContext } from '../../sql/session/contexts.ts'
import { setParameter } from '../../sql/session/settings/roles.ts'

export class QueryIdentity {
  readonly key: string
  readonly bytes: number = 0
  readonly #settings: (readonly [name: string, value: string])[] = []

  /** @param list names and values, in turn */
  constructor(list: readonly (string | null)[]) {
    for (let i = 0; i < list.length; i += 2) {
      const [name, value] = [list[i]?.toLowerCase(), list[i + 1] ?? null]
      if (name === undefined || value === null || !isIdentitySetting(name))
        throw new DbError('invalid_parameter_value', `invalid setting "${name}" in the identity of a live query`, {
          hint: 'Give the role, the search path, the time zone or custom settings, each with a value.',
        })
      this.#settings.push([name, value])
      this.bytes += 2 * (name.length + value.length)
    }
    this.key = JSON.stringify(this.#settings)
  }

  /** Equal for identities under which a statement has the same binding and plans. */
  get bindingKey(): string {
    return JSON.stringify(this.#settings.filter(([name]) => !isCustomSetting(name)))
  }

  /** Returns the function that restores the session. Throws as SET does, so a revoked membership ends the query. */
  assume(session: CallContext): () => void {
    const { settings } = session
    const restore = settings.checkpoint()
    try {
      for (const [name, value] of this.#settings) setParameter(session, name, value, true)
    } catch (error) {
      restore()
      throw error
    }
    return restore
  }
}
