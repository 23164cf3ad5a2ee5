/** Maintains inverted indexes. All of a row's tokens are in posting lists, or all are loose entries (list-format.ts). */
import { getOrInsert, ROW, sameBytes, thread } from '../../../base/index.ts'
import { rowExclusive, unchangedSinceSnapshot } from '../../../transaction/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { type EntrySink, type RowVersion, type TermSink, TermWriter } from '../../execute/modify/index-writer.ts'
import { latest, newest } from '../../execute/modify/row-locks.ts'
import type { RowWriter, Writing } from '../../execute/modify/row-writer.ts'
import { isDry } from '../../execute/speculation.ts'
import { isSurelyNotNull } from '../../execute/vector/term.ts'
import type { Value } from '../../types/type.ts'
import { ChunkWriter, markKey } from './list-format.ts'
import { entryToken } from './tokens.ts'

export class InvertedWriter extends TermWriter {
  override listWriter(out: EntrySink): TermSink {
    return new ChunkWriter(out)
  }
}

/** For an index whose build has written posting lists. Writers of different rows still share no key. */
export class ListedWriter extends InvertedWriter {
  override *update(x: Execution, table: RowWriter, before: RowVersion, after: RowVersion): Writing {
    const stale = this.terms(x, table, before.row)
    const fresh = this.terms(x, table, after.row)
    const isSame = stale.length === fresh.length && stale.every((term, i) => term === fresh[i])
    if (isSame && sameBytes(before.key, after.key)) return
    const isListed = stale.length > 0 && !(yield* this.#isLoose(x, stale[0], before.key))
    if (isDry(x)) return
    if (isListed) this.#unlist(x, before.key)
    this.replace(x, isListed ? [] : stale, before.key, fresh, after.key)
  }

  /** A listed row's tokens are not computed. */
  *deleteWaiting(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array): Writing {
    const { columns } = this.index.access.info
    let isLoose = false
    // Every value has the empty token.
    for (let i = 0; i < columns.length && !isLoose; i++) isLoose = yield* this.#isLoose(x, entryToken('', i), key)
    if (isDry(x) || !this.includes(x, table, row)) return
    if (isLoose) this.replace(x, this.termsOf(x, row), key, [], key)
    else if (columns.some((_, i) => this.#hasValue(x, row, i))) this.#unlist(x, key)
  }

  #hasValue(x: Execution, row: readonly Value[], column: number): boolean {
    const { exprs, vectors } = this.index
    const term = exprs[column] && vectors?.columns[column].term
    return (term !== undefined && isSurelyNotNull(x, term)) || this.columnValue(x, row, column) !== null
  }

  /** A row's entries change only with the row, so this node's replica can answer for an unchanged one. */
  *#isLoose(x: Execution, token: Value, key: Uint8Array): Writing<boolean> {
    const changedAt = x.tx.isRemote() ? yield* newest(x, key) : 0
    // A dry run may not know the row's version yet.
    const isUnchanged = (changedAt > 0 || isDry(x)) && changedAt <= x.tx.snapshot && this.#isInSnapshot(x)
    return (yield* latest(x, this.entryOf(token, key).copy(), isUnchanged ? unchangedSinceSnapshot : changedAt)) === ROW
  }

  /** Whether the index was complete before the snapshot. A statement takes its own after it has locked its plan's tables. */
  #isInSnapshot({ tx, plan, shared }: Execution): boolean {
    const { build, table } = this.index.access.info
    // A worker's reads for writes are made by the ordering thread, which has another snapshot.
    if (tx.isolation !== 'read committed' || build !== undefined || thread.isWorker) return false
    return getOrInsert(
      shared,
      this,
      () => plan?.locks.some(({ key, mode }) => key === String(table) && mode >= rowExclusive) === true,
    )
  }

  /** Only listed rows get a mark, so marks never outnumber the rows of the build. */
  #unlist(x: Execution, key: Uint8Array): void {
    x.tx.put(markKey(this.index.access.descriptor.storage, key), key, 4, key.length)
  }
}
