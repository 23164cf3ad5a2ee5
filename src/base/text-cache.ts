/**
 * What was made of texts, by text. The oldest go when there are too many, or when they are too long together: what is
 * made of a text grows with it. The newest one stays however long it is, for who uses it again and again.
 */
export class TextCache<V> {
  readonly #made = new Map<string, { readonly value: V; readonly size: number }>()
  /** The last entry of `#made`, if known. Moving it would only make the map rehash. */
  #newest: { readonly value: V; readonly size: number } | undefined
  readonly #mostTexts: number
  readonly #mostCharacters: number
  readonly #gone: ((value: V) => void) | undefined
  /** Characters of all texts, or the sizes that were given in their place. */
  length = 0

  /** @param gone called with what is not kept any more */
  constructor(mostTexts: number, mostCharacters: number, gone?: (value: V) => void) {
    this.#mostTexts = mostTexts
    this.#mostCharacters = mostCharacters
    this.#gone = gone
  }

  get size(): number {
    return this.#made.size
  }

  get(text: string): V | undefined {
    return this.#made.get(text)?.value
  }

  /** Gets it and makes it the newest, where the least recently used are to go first. */
  use(text: string): V | undefined {
    const known = this.#made.get(text)
    if (known === undefined || known === this.#newest) return known?.value
    this.#made.delete(text)
    this.#made.set(text, (this.#newest = known))
    return known.value
  }

  /** @param size of what was made, where a short text can make much; in characters that would make as much */
  set(text: string, value: V, size = text.length): void {
    this.delete(text)
    this.#made.set(text, (this.#newest = { value, size }))
    this.length += size
    while (this.#made.size > 1 && (this.#made.size > this.#mostTexts || this.length > this.#mostCharacters))
      this.delete(this.#made.keys().next().value!)
  }

  /** Whether it was there. */
  delete(text: string): boolean {
    const known = this.#made.get(text)
    if (known === undefined) return false
    this.#made.delete(text)
    if (known === this.#newest) this.#newest = undefined
    this.length -= known.size
    this.#gone?.(known.value)
    return true
  }

  clear(): void {
    for (const text of [...this.#made.keys()]) this.delete(text)
  }
}
