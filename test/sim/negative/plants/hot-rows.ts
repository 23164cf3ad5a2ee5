/** Bugs of updates that run at the leaseholder. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const plant = guardedBy('test/sim/hot-rows.test.ts')

export const hotRowPlants: readonly Plant[] = [
  plant('hot-row-overwritten', 'The leaseholder writes the version that the gateway computed.', /of their own/, {
    file: 'transaction/partitions/hot-rows.ts',
    find: 'encodeWrite(writes.finish(0))',
    replace: 'commit.payload',
  }),
  plant('hot-row-untested', 'The leaseholder updates a row that no longer matches.', /must match the condition/, {
    file: 'sql/session/database/remote-programs.ts',
    find: 'test(x) !== true',
    replace: 'false',
  }),
  plant('hot-row-unindexed', 'The leaseholder changes an indexed column.', /a partial index/, {
    file: 'sql/plan/remote-update.ts',
    find: 'column > 0 && !assigned.includes(column)',
    replace: 'column > 0',
  }),
  plant(
    'hot-row-result-guessed',
    'After a lost response, RETURNING shows what the gateway computed.',
    /lost response/,
    {
      file: 'transaction/partitions/coordinator.ts',
      find: 'timestamp > 0 && update?.returnsRow',
      replace: 'false',
    },
  ),
  plant('claimed-key-unchecked', 'A key that was claimed without a lock overwrites a row.', /inserts first/, {
    file: 'transaction/partitions/cluster-transaction.ts',
    find: "if (this.run.mode === 'normal') this.#unlocked.claims.set(this.text(key), current.at)",
    replace: '',
  }),
]
