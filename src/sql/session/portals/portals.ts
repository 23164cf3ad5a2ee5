/**
 * A session's portals by name. The unnamed one, which nearly every statement of a driver comes and goes with, stands
 * apart from the map.
 */

import type { Reservations } from '../../../base/index.ts'
import type { Portal, Portals } from '../../session-api.ts'

interface Named {
  readonly portal: Portal
  /** Later ones have greater numbers. */
  readonly number: number
  /** WITH HOLD, and its transaction has been committed: no rollback ends it. */
  kept: boolean
}

/** Estimate: an open portal with its own plan. */
const portalBytes = 16_000

export class SessionPortals implements Portals {
  readonly #named = new Map<string, Named>()
  #unnamed: Portal | undefined
  /** How many named ones there have been, for `rollbackTo`. */
  mark = 0
  /** Inside a restricted operation: portals up to this number belong to its caller. */
  #hidden = 0

  readonly #memory: Reservations

  constructor(memory: Reservations) {
    this.#memory = memory
  }

  get(name: string): Portal | undefined {
    if (name === '') return this.#unnamed
    const named = this.#named.get(name)
    return named !== undefined && named.number > this.#hidden ? named.portal : undefined
  }

  has(name: string): boolean {
    return name === '' ? this.#unnamed !== undefined : this.#named.has(name)
  }

  /** Hides the existing cursors. The returned function closes the later ones, and shows the others again. */
  isolate(): () => void {
    const [before, mark] = [this.#hidden, this.mark]
    this.#hidden = mark
    return () => {
      this.#hidden = before
      this.rollbackTo(mark)
    }
  }

  /** Throws out_of_memory, and then closes the portal. */
  set(name: string, portal: Portal): void {
    try {
      if (name !== '' && !this.#named.has(name)) this.#memory.reserve(portalBytes)
    } catch (error) {
      portal.close()
      throw error
    }
    if (name === '') this.#unnamed = portal
    else this.#named.set(name, { portal, number: ++this.mark, kept: false })
  }

  delete(name: string): void {
    if (name === '') this.#unnamed = undefined
    else if (this.#named.delete(name)) this.#memory.release(portalBytes)
  }

  /** A name that no portal has. */
  freshName(): string {
    let name: string
    do name = `<unnamed portal ${++this.#unnamedCursors}>`
    while (this.#named.has(name))
    return name
  }
  #unnamedCursors = 0

  /** Whether a portal may still return rows. */
  get hasOpen(): boolean {
    return this.#named.size > 0 || (this.#unnamed?.tag === '' && this.#unnamed.fields !== undefined)
  }

  /** Whether a cursor WITH HOLD is open. */
  get hasHeld(): boolean {
    if (this.#named.size === 0) return false
    return [...this.#named.values()].some(({ portal }) => (portal as { held?: boolean }).held === true)
  }

  /** From now on those that outlive their transaction outlive its rollback, too. */
  keepHeld(): void {
    for (const n of this.#named.values()) n.kept ||= (n.portal as { held?: boolean }).held === true
  }

  *[Symbol.iterator](): Iterator<[string, Portal]> {
    if (this.#unnamed !== undefined) yield ['', this.#unnamed]
    for (const [name, { portal }] of this.#named) yield [name, portal]
  }

  /** Returns each cursor with its position, or undefined if there is none. */
  positions(): (readonly [cursor: { at: unknown }, at: unknown])[] | undefined {
    if (this.#named.size === 0 && (this.#unnamed === undefined || !('at' in this.#unnamed))) return undefined
    return [...this].flatMap(([, portal]) => ('at' in portal ? [[portal, portal.at] as const] : []))
  }

  /** CLOSE ALL. */
  closeAll(): void {
    this.#closeWhere(() => true)
  }

  closeUnnamed(): void {
    const unnamed = this.#unnamed
    this.#unnamed = undefined
    unnamed?.close()
  }

  /** Portals end with their transaction, but those WITH HOLD after a commit. */
  end(committed: boolean): void {
    this.closeUnnamed()
    if (this.#named.size === 0) return
    if (committed) this.keepHeld()
    this.#closeWhere((n) => !n.kept)
  }

  /** Ends those that were made since the mark. */
  rollbackTo(mark: number): void {
    if (this.mark > mark) this.#closeWhere((n) => !n.kept && n.number > mark)
  }

  #closeWhere(which: (n: Named) => boolean): void {
    for (const [name, n] of this.#named) {
      if (!which(n)) continue
      n.portal.close()
      this.delete(name)
    }
  }
}
