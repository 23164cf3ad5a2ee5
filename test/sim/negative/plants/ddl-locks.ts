/** Bugs in DDL that runs beside other statements, each with a directed test. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const attach = guardedBy('test/sql/attach-locks.test.ts')
const indexes = guardedBy('test/sim/transactions/concurrent-indexes.test.ts')
const refresh = guardedBy('test/sim/transactions/concurrent-refresh.test.ts')
const edit = (file: string, find: string, replace: string): Edit => ({ file: `sql/${file}.ts`, find, replace })

export const ddlLockPlants: readonly Plant[] = [
  attach(
    'default-partition-unlocked',
    'A row goes to the default partition without its lock.',
    /waits only for/,
    edit('execute/modify/partition-targets', '!this.#unlocked.has(leaf.oid)', 'true'),
  ),
  attach(
    'row-routed-by-old-bounds',
    'A row that has waited for ATTACH PARTITION still goes to the default partition.',
    /have waited.*on 1 /,
    edit('execute/modify/partition-targets', 'if (isCurrent(x, this.#options.catalog, leaf.oid)) {', 'if (true) {'),
  ),
  attach(
    'default-partition-unfenced',
    'A write does not rely on the schema fence of a default partition that it locked late.',
    /has missed/,
    edit('execute/modify/partition-targets', 'x.session.relyOn(oid)', ';'),
  ),
  attach(
    'range-gap-pruned',
    'A scan across a gap between ranges skips the default partition.',
    /gap between ranges/,
    edit('execute/modify/range-pruning', 'meetsGap = true', 'meetsGap = false'),
  ),
  guardedBy('test/sql/partition-locks.test.ts')(
    'null-key-pruned',
    'A condition on a prefix of the partition key skips the rows with NULL in a later column.',
    /misses no row/,
    edit('execute/modify/range-pruning', 'column === tests.length - 1', 'true'),
  ),
  guardedBy('test/sql/maintenance-locks.test.ts')(
    'maintenance-keeps-locks',
    'VACUUM waits for a table while it holds the locks of earlier ones.',
    /released the earlier ones, on 1 /,
    edit('commands/maintenance-commands', 'i > 0 && commitsEach', 'false'),
  ),
  indexes(
    'concurrent-index-lost',
    "A build writes its table's descriptor without an index that was committed meanwhile.",
    /do not wait.*on 1 /,
    edit('session/transaction/catalog-overlay', 'rebased(change, now)', 'change'),
  ),
  indexes(
    'index-descriptor-unlocked',
    "Two commits merge their indexes into the same version of the table's descriptor.",
    /read the descriptor at the same time/,
    edit('session/transaction/catalog-writer', 'yield* lockKeys(session, keys)', ';'),
  ),
  refresh(
    'refresh-keeps-old-entries',
    'A large refresh leaves the unique entries of deleted rows.',
    /every row.*on 1 /,
    edit('ddl/view-replacement', 'key !== undefined && !isPut', 'false'),
  ),
  refresh(
    'refresh-admits-duplicates',
    'A large refresh writes two rows with one unique key.',
    /every row.*on 1 /,
    edit('ddl/view-replacement', 'if (isPut) {', 'if (false) {'),
  ),
  guardedBy('test/sql/refresh-races.test.ts')(
    'refresh-behind-snapshot',
    'A refresh ignores that its snapshot sees older rows of the view.',
    /repeatable read, on 1 nodes, small/,
    edit('ddl/view-refresh', ' > tx.snapshot', ' < 0'),
  ),
  refresh(
    'refresh-stages-twice',
    'A second large refresh stages keys that its transaction has staged already.',
    /bulk-written.*on 1 /,
    edit('ddl/view-replacement', 'tx.overlay.supersede(storage, tx.statement)', 'void storage'),
  ),
  refresh(
    'superseded-writes-lost',
    'Rollback to a savepoint does not restore the writes that a large refresh set aside.',
    /bulk-written.*on 1 /,
    { file: 'transaction/buffer/overlay.ts', find: 'if (this.#hasSuperseded)', replace: 'if (false)' },
  ),
]
