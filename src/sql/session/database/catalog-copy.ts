/**
 * A cluster node's durable copy of the catalog, from which it starts when the catalog has no majority. The copy exists only
 * while a table needs it. DDL on such a table waits for it. Other changes are written in the background, so it never justifies a lease.
 *
 * docs/formats/catalog.md describes the file.
 */

import { crc32 } from 'node:zlib'
import { DbError, knobs } from '../../../base/index.ts'
import { type Io, PeriodicTask, readText } from '../../../io/index.ts'
import type { Keyring } from '../../../storage/index.ts'
import type { Change } from '../../catalog/catalog.ts'
import type { CatalogEntry } from '../../catalog/catalog-store.ts'
import { tableTraits } from '../../catalog/table-traits.ts'

const fileName = 'CATALOG'
/** After a write the next one waits for this multiple of its duration, up to `knobs.catalogCopyRetryMs`. */
const restFactor = 10

export class CatalogCopy {
  readonly #io: Io
  readonly #directory: string
  readonly #path: string
  readonly #keys: Keyring | undefined
  readonly #entries: () => readonly CatalogEntry[]
  /** Whether the file exists or is about to. */
  #wanted = false
  #dirty = false
  #restMs = knobs.catalogCopyDelayMs
  readonly #task: PeriodicTask
  #saving: Promise<void> | undefined

  constructor(io: Io, directory: string, entries: () => readonly CatalogEntry[], keys?: Keyring) {
    this.#keys = keys
    this.#io = io
    this.#directory = directory
    this.#path = `${directory}/${fileName}`
    this.#entries = entries
    const periodMs = (): number => (this.#dirty ? this.#restMs : Number.POSITIVE_INFINITY)
    this.#task = new PeriodicTask(io, 'catalog copy', periodMs, () => this.#flush())
  }

  /** Returns undefined if there is no copy, or if it is damaged. */
  async read(): Promise<CatalogEntry[] | undefined> {
    this.#wanted = (await this.#io.disk.list(this.#directory)).includes(fileName)
    if (!this.#wanted) return undefined
    const text = await readText({ disk: this.#keys ?? this.#io.disk }, this.#path).catch((error: unknown) => {
      if (error instanceof DbError && error.code === 'data_corrupted') return ''
      throw error
    })
    const body = text.slice(0, text.lastIndexOf('\n') + 1)
    if (body !== '' && text.slice(body.length) === String(crc32(body)))
      return body.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as CatalogEntry]))
    this.#io.log.warn('catalog-copy-damaged', { path: this.#path, hint: 'The node needs a majority to start.' })
    return undefined
  }

  /** Makes the copy durable if the changes, which are installed, define a table that needs it. */
  async persist(changes: readonly Change[]): Promise<void> {
    if (changes.some(needsCopy)) await this.#flush()
  }

  /** Schedules a write if the changes call for one. */
  changed(changes: readonly Change[]): void {
    if (!changes.some(this.#wanted ? isCopied : needsCopy)) return
    if (!this.#dirty) this.#task.start(this.#restMs)
    this.#wanted = this.#dirty = true
  }

  /** Resolves once the changes so far are durable, or their write has failed. */
  async #flush(): Promise<void> {
    await this.#saving
    await (this.#dirty && !this.#task.stopped ? this.#saveNext() : this.#saving)
  }

  /** Writes pending changes. */
  async close(): Promise<void> {
    await this.#task.stop()
    await this.#saving
    if (this.#dirty && !this.#io.dead) await this.#saveInTurn()
  }

  /** Callers that arrive during a write share the next one. */
  #saveNext(): Promise<void> {
    this.#saving ??= this.#saveInTurn().finally(() => {
      this.#saving = undefined
    })
    return this.#saving
  }

  /** A key rotation rewrites the file too. */
  #saveInTurn(): Promise<void> {
    return this.#keys?.exclusive(() => this.#save()) ?? this.#save()
  }

  async #save(): Promise<void> {
    const { clock, disk, log } = this.#io
    const began = clock.monotonicMicros()
    const entries = this.#entries().filter(({ change }) => isCopied(change))
    this.#dirty = false
    try {
      if (entries.some(({ change }) => needsCopy(change))) await this.#replace(entries)
      else {
        if ((await disk.list(this.#directory)).includes(fileName)) await disk.remove(this.#path)
        this.#wanted = this.#dirty
      }
      await disk.syncDirectory(this.#directory)
      this.#restMs = Math.min(
        knobs.catalogCopyRetryMs,
        Math.max(knobs.catalogCopyDelayMs, (restFactor * (clock.monotonicMicros() - began)) / 1000),
      )
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      log.warn('catalog-copy-not-written', { path: this.#path, reason: error.message })
      this.#dirty = true
      this.#restMs = knobs.catalogCopyRetryMs
    }
  }

  async #replace(entries: readonly CatalogEntry[]): Promise<void> {
    const { disk } = this.#io
    const file = await (this.#keys ?? disk).open(`${this.#path}.new`, { create: true })
    let position = 0
    let checksum = 0
    const append = async (text: string): Promise<void> => {
      const bytes = Buffer.from(text)
      await file.write(bytes, 0, bytes.length, position)
      position += bytes.length
      checksum = crc32(bytes, checksum)
    }
    try {
      await file.truncate(0)
      for (let next = 0; next < entries.length;) {
        let chunk = ''
        while (next < entries.length && chunk.length < knobs.catalogCopyChunkLength)
          chunk += `${JSON.stringify(entries[next++])}\n`
        await append(chunk)
      }
      await append(String(checksum))
      await file.sync()
    } finally {
      await file.close()
    }
    await disk.syncDirectory(this.#directory)
    await disk.rename(`${this.#path}.new`, this.#path)
  }
}

/** Statistics are large, change often and affect only the choice of plans. */
function isCopied({ kind }: Change): boolean {
  return kind !== 'statistics'
}

function needsCopy({ descriptor }: Change): boolean {
  return descriptor?.kind === 'relation' && tableTraits.of(descriptor).needsCatalogCopy === true
}
