/** Tracks which objects a step can affect, by the generated names that steps have mentioned together. */

export const namesIn = (sql: string): string[] => sql.match(/\b[a-z]\d+(?![\d.])|audit/g) ?? []

export class Reach {
  readonly #users = new Map<string, Set<string>>()

  /** The first object of a definition uses the others. Renames, inheritance and stored writes link them both ways. */
  add(definition: string): void {
    const names = namesIn(definition)
    const isMutual = /rename to|partition|inherit|^create (rule|function \w+\.[gw])/.test(definition)
    for (const name of names)
      this.#users.set(name, new Set([...(this.#users.get(name) ?? []), ...(isMutual ? names : [names[0]])]))
  }

  of(step: string): Set<string> {
    const names = namesIn(step)
    // A write, a view or a function only reads the objects after its first.
    const reached = new Set(
      /^(\/\*.*?\*\/ )?(insert|update|delete|(create|alter) view|create (materialized|function \w+\.[^g]))/.test(step)
        ? names.slice(0, 1)
        : names,
    )
    for (const name of reached) for (const user of this.#users.get(name) ?? []) reached.add(user)
    return reached
  }
}
