/** Maintains inverted indexes. All of a row's tokens are in posting lists, or all are loose entries (list-format.ts). */
import { ROW, sameBytes } from '../../../base/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { type EntrySink, type RowVersion, type TermSink, TermWriter } from '../../execute/modify/index-writer.ts'
import { latestEntry } from '../../execute/modify/row-locks.ts'
import type { RowWriter, Writing } from '../../execute/modify/row-writer.ts'
import { isDry } from '../../execute/speculation.ts'
import type { Value } from '../../types/type.ts'
import { ChunkWriter, markKey } from './list-format.ts'

export class InvertedWriter extends TermWriter {
  override listWriter(out: EntrySink): TermSink {
    return new ChunkWriter(out)
  }
}

/** For an index whose build has written posting lists. Writers of different rows still share no key. */
export class ListedWriter extends InvertedWriter {
  override *update(x: Execution, table: RowWriter, before: RowVersion, after: RowVersion): Writing {
    const stale = this.entries(x, table, before.row, before.key)
    const fresh = this.entries(x, table, after.row, after.key)
    if (stale.length === fresh.length && stale.every((entry, i) => sameBytes(entry, fresh[i]))) return
    yield* this.#change(x, stale, before.key, fresh, after.key)
  }

  deleteWaiting(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array): Writing {
    return this.#change(x, this.entries(x, table, row, key), key, [], key)
  }

  /** Only listed rows get a mark, so marks never outnumber the rows of the build. */
  *#change(x: Execution, stale: Uint8Array[], oldKey: Uint8Array, fresh: Uint8Array[], key: Uint8Array): Writing {
    const isListed = stale.length > 0 && (yield* latestEntry(x, stale[0], oldKey)) !== ROW
    if (isDry(x)) return
    if (isListed) x.tx.put(markKey(this.index.access.descriptor.storage, oldKey), oldKey, 4, oldKey.length)
    this.replace(x, isListed ? [] : stale, fresh, key)
  }
}
