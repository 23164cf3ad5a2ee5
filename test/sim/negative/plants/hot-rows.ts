/** Bugs of transactions that hold a hot row. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const plant = guardedBy('test/sim/hot-rows.test.ts')

export const hotRowPlants: readonly Plant[] = [
  plant('claimed-key-unchecked', 'A key that was claimed without a lock overwrites a row.', /inserts first/, {
    file: 'transaction/partitions/cluster-transaction.ts',
    find: "if (this.run.mode === 'normal') this.#unlocked.claims.set(this.text(key), current.at)",
    replace: '',
  }),
]
