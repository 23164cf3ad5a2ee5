/** A cache bounded in bytes. It has two generations, and drops the older one when the newer one is full. */
const generationBytes = 16 * 1024 * 1024
/** The heap that an entry takes besides its payload, roughly. */
const entryBytes = 400

export class ByteCache<V> {
  #newer = new Map<string, V>()
  #older: Map<string, V> | undefined
  #bytes = 0

  get(key: string): V | undefined {
    return this.#newer.get(key) ?? this.#older?.get(key)
  }

  set(key: string, value: V, bytes: number): void {
    if (this.#bytes > generationBytes) {
      this.#older = this.#newer
      this.#newer = new Map()
      this.#bytes = 0
    }
    this.#newer.set(key, value)
    this.#bytes += bytes + entryBytes
  }

  delete(key: string, bytes = 0): void {
    if (this.#newer.delete(key)) this.#bytes -= bytes + entryBytes
    this.#older?.delete(key)
  }
}
