/** A tree of memory accounts, like CockroachDB's monitors. A charge also counts in every ancestor. Sizes are in bytes. */
export class MemoryAccount {
  /** Charging never fails. Above the limit, the account's users evict, spill or fail. */
  limit: number
  used = 0
  #parent: MemoryAccount | undefined

  constructor(limit = Number.POSITIVE_INFINITY, parent?: MemoryAccount) {
    this.limit = limit
    this.#parent = parent
  }

  get isExhausted(): boolean {
    return this.used > this.limit
  }

  child(limit?: number): MemoryAccount {
    return new MemoryAccount(limit, this)
  }

  charge(bytes: number): void {
    this.used += bytes
    this.#parent?.charge(bytes)
  }

  release(bytes: number): void {
    this.charge(-bytes)
  }

  resize(bytes: number): void {
    this.charge(bytes - this.used)
  }

  /** Leaves the tree. Later charges, also those of its children, reach no ancestor. */
  close(): void {
    this.#parent?.release(this.used)
    this.#parent = undefined
  }
}

/** An account that enforces its limits. */
export interface Reservations {
  /** Throws out_of_memory, and then has charged nothing. */
  reserve(bytes: number): void
  /** For memory that is already allocated. */
  charge(bytes: number): void
  release(bytes: number): void
}

/** A buffer of this size asks for memory before it is allocated. */
export const largeAllocationBytes = 1024 * 1024

/** Throws out_of_memory unless so many bytes may be allocated for a moment. */
export function requireMemory(memory: Reservations, bytes: number): void {
  memory.reserve(bytes)
  memory.release(bytes)
}
