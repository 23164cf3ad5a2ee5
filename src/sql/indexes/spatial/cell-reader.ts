/**
 * Reads the entries of a spatial index that overlap search windows, one region at a time.
 *
 * A region is a box of corner cells on one level, and is read as one key span. If the span has more entries than one read
 * takes, the rest is split into quarters, which skips the stretches of the Z-order curve that leave the box. So dense and
 * sparse data need no statistics. A probe finds the next level that has entries.
 */
import { compareBytes, END, knobs, ROW, type Step, WAIT } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { EngineCursor, EntryBatch, Span } from '../../../storage/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { RowKeys } from '../../execute/scan/key-scan.ts'
import { overlaps } from '../../functions/spatial/point-box.ts'
import type { Box } from '../../types/spatial/geometry.ts'
import {
  areaOf,
  type Cells,
  cellsOf,
  levelOffset,
  type MutableBox,
  quarters,
  reachOf,
  readEntry,
  unplacedLevel,
  writeCell,
} from './cells.ts'
import type { Space } from './spaces.ts'

export interface Search {
  readonly windows: readonly Cells[]
  /** Entries that overlap one of these are skipped, because an earlier search found them. */
  readonly covered: readonly Cells[]
}

export interface Region {
  readonly search: Search
  readonly level: number
  readonly span: Span
  /** Undefined for a probe, and for the unplaced level. */
  readonly corners?: Cells
  /** An entry that overlaps several windows belongs to the regions of the first. */
  readonly window?: number
}

export interface CellVisitor {
  /** Takes a region that remains to be read. */
  region(region: Region): void
  /** Returns whether to add the entry's row key to `keys`. `area` is reused, and undefined on the unplaced level. */
  entry(area: Box | undefined): boolean
}

export interface CellIndex {
  readonly storage: number
  readonly space: Space
  /** The column's type allows only points, so the other levels are empty. */
  readonly pointsOnly: boolean
}

export class CellReader {
  /** The row keys of the matching entries. The caller clears it. */
  readonly keys = new RowKeys()
  readonly #index: CellIndex
  readonly #world: Cells
  readonly #visitor: CellVisitor
  readonly #key = new ByteWriter(32)
  readonly #cells: MutableBox = { minX: 0.5, minY: 0.5, maxX: 0.5, maxY: 0.5 }
  #cursor: EngineCursor | undefined
  #entriesRead = 0

  constructor(index: CellIndex, visitor: CellVisitor) {
    this.#index = index
    this.#world = cellsOf(index.space.world, index.space.scale)
    this.#visitor = visitor
  }

  /** Passes the search's first regions to the visitor. */
  start(boxes: readonly Box[], covered: readonly Cells[] = []): Search {
    const search = { windows: boxes.map((box) => cellsOf(box, this.#index.space.scale)), covered }
    this.#startLevel(search, 0, undefined)
    return search
  }

  /** Passes the region of the NULL and empty values to the visitor. */
  startUnplaced(): void {
    const span = this.#levels(unplacedLevel, unplacedLevel + 1)
    this.#visitor.region({ search: { windows: [], covered: [] }, level: unplacedLevel, span })
  }

  #startLevel(search: Search, level: number, resume: Uint8Array | undefined): void {
    const world = this.#world
    search.windows.forEach((cells, window) => {
      const minX = Math.max(world.minX, cells.minX - reachOf(level))
      const minY = Math.max(world.minY, cells.minY - reachOf(level))
      const maxX = Math.min(world.maxX, cells.maxX)
      const maxY = Math.min(world.maxY, cells.maxY)
      if (minX <= maxX && minY <= maxY) this.#split(search, level, window, { minX, minY, maxX, maxY }, resume)
    })
    if (!this.#index.pointsOnly && level + 1 < unplacedLevel)
      this.#visitor.region({ search, level: level + 1, span: this.#levels(level + 1, unplacedLevel) })
  }

  /** @param resume entries before this key have been read */
  #split(search: Search, level: number, window: number, cells: Cells, resume: Uint8Array | undefined): void {
    const key = this.#key
    for (const corners of quarters(cells)) {
      writeCell(this.#index.storage, level, corners.minX, corners.minY, key)
      let start = key.copy()
      if (resume !== undefined && compareBytes(resume, start) > 0) start = resume
      writeCell(this.#index.storage, level, corners.maxX, corners.maxY, key)
      // Neither a size nor a row key suffix starts with this byte.
      key.u8(0xff)
      const end = key.copy()
      if (compareBytes(start, end) < 0) this.#visitor.region({ search, level, window, corners, span: { start, end } })
    }
  }

  #levels(from: number, to: number): Span {
    const keyOf = (level: number): Uint8Array => {
      this.#key.reset()
      this.#key.u32(this.#index.storage)
      this.#key.u8(level)
      return this.#key.copy()
    }
    return { start: keyOf(from), end: keyOf(to) }
  }

  /** Adds a region to the transaction's next request. Returns false if it needs none. */
  want({ tx }: Execution, region: Region, limit: number): boolean {
    if (!tx.want({ span: region.span, limit: isProbe(region) ? knobs.spatialLevelEntries : limit })) return false
    if (isProbe(region))
      for (
        let level = region.level + 1;
        level < Math.min(unplacedLevel, region.level + knobs.spatialLevelsAhead);
        level++
      )
        tx.want({ span: this.#levels(level, unplacedLevel), limit: knobs.spatialLevelEntries })
    return true
  }

  /** Reads up to `limit` entries of a region: ROW when done. After WAIT, call it again with the same region. */
  read(x: Execution, region: Region, limit: number): Step {
    if (this.#cursor === undefined) {
      this.#cursor = x.tx.cursor(region.span)
      this.#entriesRead = 0
    }
    const cursor = this.#cursor
    const most = isProbe(region) ? knobs.spatialLevelEntries : limit
    for (;;) {
      const step = cursor.next(most - this.#entriesRead)
      if (step === WAIT) {
        x.blocker = cursor
        return WAIT
      }
      if (step === END) break
      this.#visit(region, cursor.batch)
      this.#entriesRead += cursor.batch.count
      if (this.#entriesRead < most) continue
      this.#leave(region, cursor.batch)
      break
    }
    this.close()
    return ROW
  }

  #visit({ search, level, corners, window }: Region, batch: EntryBatch): void {
    const cells = level === unplacedLevel ? undefined : this.#cells
    for (let i = 0; i < batch.count; i++) {
      const { bytes, view } = batch.slabs[batch.slab[i]]
      if (cells !== undefined) {
        readEntry(bytes, view, batch.keyStart[i], cells)
        if (corners !== undefined && !hasCorner(corners, cells)) continue
        const first = firstOverlap(search.windows, cells)
        if (first < 0 || first !== (window ?? first) || firstOverlap(search.covered, cells) >= 0) continue
      }
      if (this.#visitor.entry(cells && areaOf(cells, this.#index.space.scale, cells)))
        this.keys.add(bytes, batch.valueStart[i], batch.valueEnd[i])
    }
  }

  /** Passes the unread rest of a region to the visitor. */
  #leave(region: Region, batch: EntryBatch): void {
    const { search, level, corners, window, span } = region
    const last = batch.count - 1
    this.#key.reset()
    this.#key.range(batch.slabs[batch.slab[last]].bytes, batch.keyStart[last], batch.keyEnd[last])
    this.#key.u8(0)
    const resume = this.#key.copy()
    if (corners !== undefined) this.#split(search, level, window!, corners, resume)
    else if (isProbe(region)) this.#startLevel(search, resume[levelOffset], resume)
    else this.#visitor.region({ ...region, span: { start: resume, end: span.end } })
  }

  close(): void {
    this.#cursor?.close()
    this.#cursor = undefined
  }
}

function isProbe({ corners, level }: Region): boolean {
  return corners === undefined && level !== unplacedLevel
}

function hasCorner(corners: Cells, { minX, minY }: Cells): boolean {
  return minX >= corners.minX && minX <= corners.maxX && minY >= corners.minY && minY <= corners.maxY
}

function firstOverlap(windows: readonly Cells[], cells: Cells): number {
  for (let i = 0; i < windows.length; i++) if (overlaps(windows[i], cells)) return i
  return -1
}
