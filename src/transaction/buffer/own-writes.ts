/** A transaction's writes to one storage in key order: those in the overlay, merged with the staged ones that they hide. */
import { END, ROW, type Step, WAIT } from '../../base/index.ts'
import type { Slab, Span } from '../../storage/index.ts'
import type { Overlay, OverlayEntry } from './overlay.ts'
import type { KeyWalk } from './sorted-keys.ts'
import { isDeletion, type StagedScan } from './staged-writes.ts'

export class OwnWrites implements OverlayEntry {
  slab!: Slab
  keyStart = 0
  keyEnd = 0
  valueEnd = 0
  readonly #overlay: Overlay
  readonly #storage: number
  readonly #before: number
  readonly #walk: KeyWalk | undefined
  readonly #staged: StagedScan | undefined
  /** Negative if the current key is the overlay's, positive if it is staged, and 0 if both have it. */
  #side = 0
  #blocker: { ready(): Promise<void> }

  private constructor(overlay: Overlay, storage: number, before: number, walk?: KeyWalk, staged?: StagedScan) {
    this.#overlay = this.#blocker = overlay
    this.#storage = storage
    this.#before = before
    this.#walk = walk
    this.#staged = staged
  }

  /**
   * Returns undefined if the transaction has written nothing in the span.
   * @param before a statement number: only the writes of earlier statements count
   */
  static open(
    overlay: Overlay,
    storage: number,
    span?: Span,
    before = Number.POSITIVE_INFINITY,
    reverse = false,
  ): OwnWrites | undefined {
    const walk = overlay.walk(storage, span, reverse, before)
    const staged = overlay.staged(storage, before)?.scan(span ?? allKeys, before, reverse)
    return walk === undefined && staged === undefined
      ? undefined
      : new OwnWrites(overlay, storage, before, walk, staged)
  }

  /** As `open`, for all of a storage's writes that are not staged. */
  static unstaged(overlay: Overlay, storage: number): OwnWrites | undefined {
    const walk = overlay.walk(storage)
    return walk && new OwnWrites(overlay, storage, Number.POSITIVE_INFINITY, walk)
  }

  /** Sets the fields to the current key's newest version: ROW, END, or WAIT for `ready()`. */
  current(): Step {
    const walk = this.#walk
    let version = -1
    while (
      walk !== undefined &&
      walk.id >= 0 &&
      (version = this.#overlay.versionOf(this.#storage, walk.id, this.#before)) < 0
    )
      walk.advance()
    const step = this.#staged?.current() ?? END
    if (step === WAIT) return this.#wait(this.#staged!)
    if (step === END && version < 0) return END
    const record = step === ROW ? this.#staged!.record : undefined
    if (record === undefined || version < 0) this.#side = version < 0 ? 1 : -1
    else this.#side = walk!.direction * walk!.keys.compare(walk!.id, record.slab.bytes, record.keyStart, record.keyEnd)
    if (this.#side > 0)
      return this.#show(record!.slab, record!.keyStart, record!.keyEnd, isDeletion(record!) ? -1 : record!.valueEnd)
    const entry = this.#overlay.read(version)
    if (entry === undefined) return this.#wait(this.#overlay)
    return this.#show(entry.slab, entry.keyStart, entry.keyEnd, entry.valueEnd)
  }

  /** Call it after ROW. */
  advance(): void {
    if (this.#side <= 0) this.#walk!.advance()
    if (this.#side >= 0) this.#staged!.advance()
  }

  /** As `EngineCursor.seek`. */
  seek(key: Uint8Array): void {
    this.#walk?.seek(key)
    this.#staged?.seek(key)
  }

  ready(): Promise<void> {
    return this.#blocker.ready()
  }

  #show(slab: Slab, keyStart: number, keyEnd: number, valueEnd: number): Step {
    this.slab = slab
    this.keyStart = keyStart
    this.keyEnd = keyEnd
    this.valueEnd = valueEnd
    return ROW
  }

  #wait(blocker: { ready(): Promise<void> }): Step {
    this.#blocker = blocker
    return WAIT
  }
}

const allKeys: Span = { start: new Uint8Array(0), end: undefined }
