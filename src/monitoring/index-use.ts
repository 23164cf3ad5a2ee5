/** The names that mark adaptive indexes, and the time at which this node last used each. */
import { crc32 } from 'node:zlib'
import type { Clock } from '../io/index.ts'

const prefix = 'lattice_auto_'
const checksumLength = 8

const signed = (stem: string): string => `${stem}_${crc32(stem).toString(16).padStart(checksumLength, '0')}`

/**
 * The name ends with a checksum of itself, which no name that a person chose has. It so marks the index in the commit that
 * creates it, and in dumps. Renaming the index hands it over to the user.
 */
export function adaptiveIndexName(table: string, columns: readonly string[]): string {
  const readable = [table, ...columns]
    .join('_')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '_')
  const distinct = crc32(JSON.stringify([table, columns]))
    .toString(36)
    .slice(-4)
  return signed(`${prefix}${readable.slice(0, 36)}_${distinct}`)
}

export function isAdaptiveIndexName(name: string): boolean {
  return name.startsWith(prefix) && name === signed(name.slice(0, -checksumLength - 1))
}

export class IndexUse {
  readonly #clock: Clock
  readonly #usedMicros = new Map<number, number>()
  #startedMicros = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  start(): void {
    this.#startedMicros = this.#clock.monotonicMicros()
  }

  note(index: number, idleSeconds = 0): void {
    this.#usedMicros.set(index, this.#clock.monotonicMicros() - idleSeconds * 1e6)
  }

  /** Returns the indexes that have been used, and forgets them. */
  take(): number[] {
    const used = [...this.#usedMicros.keys()]
    this.#usedMicros.clear()
    return used
  }

  has(index: number): boolean {
    return this.#usedMicros.has(index)
  }

  /** Uses before this node started are unknown, so the start counts as one. */
  idleSeconds(index: number): number {
    return (this.#clock.monotonicMicros() - (this.#usedMicros.get(index) ?? this.#startedMicros)) / 1e6
  }
}
