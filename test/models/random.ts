/** Seeded choices for the tests of the data models. SEED chooses the run. */
export const seed = Number(process.env.SEED ?? 1)

export function seededRandom() {
  let state = seed
  const below = (n: number): number => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return Math.floor((state / 2 ** 32) * n)
  }
  return { below, pick: <T>(...items: T[]): T => items[below(items.length)] }
}
