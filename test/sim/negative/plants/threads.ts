/** Bugs of the memory and the locks that worker threads share. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const ofViews = guardedBy('src/storage/lsm/view-reader.test.ts')
const ofBlocks = guardedBy('src/storage/lsm/sstable/shared-blocks.test.ts')
const ofSessions = guardedBy('test/sql/threads/threads.test.ts')
const ofFragments = guardedBy('test/sql/threads/cluster-threads.test.ts')
const ofGateway = guardedBy('test/sql/threads/cluster-sessions.test.ts')

export const threadPlants: readonly Plant[] = [
  ofViews('memtable-released-early', 'A worker releases a memtable that its scan still reads.', /open scan/, {
    file: 'storage/lsm/view-reader.ts',
    find: 'memtable.retire(() => this.#afterTurn(() => this.#source.releaseMemtable(id)))',
    replace: 'this.#source.releaseMemtable(id)',
  }),
  ofViews('sstable-released-early', 'The engine removes a file that a worker still reads.', /open scan/, {
    file: 'storage/lsm/view-reader.ts',
    find: 'file.dropped = this.#files.delete(number)',
    replace: 'this.#files.delete(number) && this.#source.releaseFile(number)',
  }),
  ofBlocks('block-released-early', 'A thread unpins a segment of the cache while it has a view of it.', /still read/, {
    file: 'storage/lsm/sstable/shared-blocks.ts',
    find: 'if (!isCollected()) return true',
    replace: '',
  }),
  ofSessions('fast-path-lock-ignored', 'DDL does not see the table locks of workers.', /DDL waits/, {
    file: 'transaction/threads/worker-sessions.ts',
    find: 'for (const lock of slot.transfer(oid))',
    replace: 'for (const lock of [])',
  }),
  ofSessions('statement-runs-twice', 'A statement that leaves its worker keeps its writes.', /leaves midway/, {
    file: 'node/threads/borrowed-session.ts',
    find: 'tx?.rollbackTo(this.#requestStart)',
    replace: '',
  }),
  ofSessions(
    'assumed-lock-unchecked',
    'A commit overwrites a row that changed after it was read.',
    /assumed its locks/,
    {
      file: 'node/threads/mirror.ts',
      find: 'return newest >= 0 && newest <= at',
      replace: 'return true',
    },
  ),
  ofSessions('scan-under-assumed-lock', 'A delete looks for children without its lock.', /unique and foreign/, {
    file: 'transaction/threads/worker-transaction.ts',
    find: 'if (this.#assumptions.length > 0) throw leaveWorker',
    replace: '',
  }),
  ofSessions('lent-values-not-logged', 'A restart repeats the sequence values of workers.', /draw from sequences/, {
    file: 'sql/execute/sequences.ts',
    find: 'this.#write(storage, BigInt(limit), true)',
    replace: '',
  }),
  ofFragments('fragment-view-not-pinned', 'A fragment loses the rows of a replica that leaves.', /replica leaves/, {
    file: 'storage/lsm/view-reader.ts',
    find: 'get: (key, at, found) => this.#reader.get(memtables, version, key, at, found as LsmFound),',
    replace: 'get: (key, at, found) => this.get(key, at, found),',
  }),
  ofFragments(
    'worker-reads-unheld-keys',
    'A worker looks for another node’s keys in its own engine.',
    /another node holds/,
    {
      file: 'transaction/threads/worker-transaction.ts',
      find: 'pinned === undefined || pinned.has(key)',
      replace: 'true',
    },
  ),
  ofFragments('later-view-pinned', 'A session pins a view from after its replica has left.', /lost its replica/, {
    file: 'transaction/threads/relay.ts',
    find: 'tx.store.views === response.views',
    replace: 'true',
  }),
  ofGateway('pinned-before-apply', 'A worker reads a follower that has yet to apply a commit.', /has not applied/, {
    file: 'transaction/partitions/reads/final-here.ts',
    find: 'current.leases?.isFinal(replica, part) === true',
    replace: 'current.leases?.replicaFor(part.start) === replica',
  }),
  ofGateway('quiet-snapshot-kept', 'A follower acknowledges a write and keeps its quiet snapshot.', /ends the quiet/, {
    file: 'replication/partitions/partition-replica.ts',
    find: 'this.#host.onUnsettled()\n    const sync',
    replace: 'const sync',
  }),
  ofGateway('quiet-snapshot-unexpired', 'A quiet snapshot outlasts its read lease.', /ends with its read lease/, {
    file: 'transaction/threads/store-signals.ts',
    find: 'serial & 1 && nowMicros < this.#quiet[1]',
    replace: 'serial & 1',
  }),
  ofGateway('pinned-reads-unreported', 'A commit does not validate what a worker read by itself.', /do not skew/, {
    file: 'transaction/threads/relayed-snapshot.ts',
    find: 'if (tracksReads) this.#unreported ??= new ReadSet()',
    replace: '',
  }),
  ofGateway('worker-fences-dropped', 'A worker’s write passes DDL that missed its table lock.', /schema fence/, {
    file: 'transaction/partitions/cluster-transaction.ts',
    find: 'for (const [text, at] of image.fences!) this.require(textKey(text), at)',
    replace: '',
  }),
  ofGateway('worker-without-catalog-lease', 'A worker uses a catalog whose lease has ended.', /catalog lease/, {
    file: 'transaction/threads/store-signals.ts',
    find: 'return nowMicros < Atomics.load(this.#words, catalogLeaseWord) * leaseUnitMicros',
    replace: 'return true',
  }),
  ofGateway('worker-reads-unchecked', 'A worker’s optimistic commit overwrites a newer row.', /optimistic/, {
    file: 'transaction/partitions/cluster-transaction.ts',
    find: 'this.access()!.adopt(optimistic)',
    replace: '',
  }),
]
