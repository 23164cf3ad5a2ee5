/** The row keys that `ctid` values name. */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import { KeyScan } from './key-scan.ts'

export class TidScan extends KeyScan {
  readonly #table: RelationDescriptor
  readonly #keysOf: (x: Execution) => Uint8Array[]
  readonly #text: string
  #keys: Iterator<Uint8Array, undefined> | undefined

  constructor(table: RelationDescriptor, keysOf: (x: Execution) => Uint8Array[], text: string) {
    super()
    this.#table = table
    this.#keysOf = keysOf
    this.#text = text
  }

  open(x: Execution): void {
    x.session.requireFilled(this.#table)
    this.close()
  }

  next(x: Execution): Step {
    const key = (this.#keys ??= this.#keysOf(x).values()).next().value
    if (key === undefined) return END
    this.bytes = key
    this.start = 4
    this.end = key.length
    return ROW
  }

  close(): void {
    this.#keys = undefined
  }

  describe(): NodeDescription {
    return { name: 'Tid Scan', details: [['TID Cond', this.#text]] }
  }
}
