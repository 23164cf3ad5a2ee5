/**
 * `lattice_id()`: positive integers below 2^53 that are unique in the cluster.
 *
 *   (object identifier + salt) mod 2^32 │ 21-bit counter
 *
 * A node takes each block from its own identifier ranges. The salt is drawn once, and keeps new ids apart from those in a
 * dump of another database. The store also records the highest block, so that a restore from a backup starts above it.
 */
import { DbError, getOrInsert } from '../../base/index.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import { highestIdBlock, idSalt, sequenceKey } from '../../sql/execute/sequences.ts'
import type { NodeAccess, Waiting } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import type { Transaction } from '../../transaction/index.ts'
import { readForUpdate, transact } from '../../transaction/transact.ts'

const blockSize = 2 ** 21
const blocks = 2 ** 32

class GlobalIds {
  readonly #database: Database
  #next = 0
  #end = 0
  #taking: Promise<void> | undefined

  constructor(database: Database) {
    this.#database = database
  }

  /** Undefined when the block is used up. */
  next(): number | undefined {
    return this.#next < this.#end ? this.#next++ : undefined
  }

  async take(): Promise<number> {
    for (;;) {
      const id = this.next()
      if (id !== undefined) return id
      await (this.#taking ??= this.#takeBlock().finally(() => (this.#taking = undefined)))
    }
  }

  /** On a standalone node the commit also makes the object identifier durable. */
  async #takeBlock(): Promise<void> {
    const database = this.#database
    if (database.inRecovery) throw new DbError('read_only_sql_transaction', 'cannot execute lattice_id() on a standby')
    const oid = database.newOid()
    const salt = await transact(database.store, async (tx) => {
      const stored = await read(tx, idSalt)
      const salt = stored ?? database.io.random.below(blocks)
      if (stored === undefined) write(tx, idSalt, salt)
      write(tx, highestIdBlock, Math.max(oid, (await read(tx, highestIdBlock)) ?? 0))
      return salt
    })
    const first = ((oid + salt) % blocks) * blockSize
    this.#next = Math.max(1, first)
    this.#end = first + blockSize
  }
}

async function read(tx: Transaction, counter: number): Promise<number | undefined> {
  const bytes = await readForUpdate(tx, sequenceKey(counter))
  return bytes && Number.parseInt(Buffer.from(bytes).toString(), 10)
}

function write(tx: Transaction, counter: number, value: number): void {
  tx.put(sequenceKey(counter), Buffer.from(`${value} t`))
}

const sources = new WeakMap<Database, GlobalIds>()

function latticeId(session: Waiting & NodeAccess): number {
  const { database } = session
  const ids = getOrInsert(sources, database, () => new GlobalIds(database))
  return ids.next() ?? suspendFor(session.running!, latticeId, () => ids.take())
}

export function registerGlobalIds(): void {
  sessionFunction('lattice_id', (session) => session.generated.keep('lattice_id', () => latticeId(session)))
}
