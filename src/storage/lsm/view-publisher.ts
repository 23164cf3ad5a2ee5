/** Sends the LSM engine's views to one reader thread, and keeps their memtables and files until that thread releases them. */
import type { EngineView, SharedMemtableMemory, SharedTable, ViewSubscription } from '../engine-view.ts'
import type { LevelTable } from './level-table.ts'
import type { Memtable } from './memtable/memtable.ts'
import type { TableFile } from './sstable/table-file.ts'
import type { Version } from './version.ts'

export class ViewPublisher implements ViewSubscription {
  readonly #send: (view: EngineView) => void
  readonly #closed: () => void
  /** Of the memtables and tables that have been sent. */
  readonly #ids = new WeakMap<Memtable | LevelTable, number>()
  readonly #memtables = new Map<number, Memtable>()
  readonly #files = new Map<number, TableFile>()
  #levels: Version['levels'] = []
  #lastId = 0

  constructor(send: (view: EngineView) => void, closed: () => void) {
    this.#send = send
    this.#closed = closed
  }

  publish(memtables: readonly Memtable[], { levels }: Version): void {
    const newMemtables: SharedMemtableMemory[] = []
    const newFiles: SharedTable[] = []
    const newTables: [number, unknown][] = []
    const ofMemtable = (memtable: Memtable): number =>
      this.#idOf(memtable, (id) => {
        memtable.retain()
        this.#memtables.set(id, memtable)
        newMemtables.push({ id, arena: memtable.buffer, head: memtable.share() })
      })
    const ofTable = (table: LevelTable): number =>
      this.#idOf(table, (id) => {
        const { file, meta } = table
        // A bound may be a view of the whole manifest, which a message would copy.
        newTables.push([id, { ...meta, start: Uint8Array.from(meta.start), end: Uint8Array.from(meta.end) }])
        if (this.#files.has(file.number)) return
        file.references++
        this.#files.set(file.number, file)
        newFiles.push(file.share())
      })
    const changed = levels.map((tables, level) => (tables === this.#levels[level] ? undefined : tables.map(ofTable)))
    this.#levels = levels
    this.#send({ memtables: memtables.map(ofMemtable), levels: changed, newMemtables, newFiles, newTables })
  }

  #idOf(part: Memtable | LevelTable, added: (id: number) => void): number {
    if (!this.#ids.has(part)) {
      this.#ids.set(part, ++this.#lastId)
      added(this.#lastId)
    }
    return this.#ids.get(part)!
  }

  releaseMemtable(id: number): void {
    this.#memtables.get(id)?.release()
    this.#memtables.delete(id)
  }

  releaseFile(number: number): void {
    this.#files.get(number)?.release()
    this.#files.delete(number)
  }

  async read(file: number, length: number, position: number): Promise<Uint8Array> {
    const bytes = Buffer.allocUnsafeSlow(length)
    await this.#files.get(file)!.readAt(bytes, length, position)
    return bytes
  }

  close(): void {
    this.#closed()
    for (const id of this.#memtables.keys()) this.releaseMemtable(id)
    for (const number of this.#files.keys()) this.releaseFile(number)
  }
}
