/**
 * Compaction: picks, reads slices, has a worker merge them, writes the results, edits the manifest.
 *
 * What it read may change under it (excise, ingest): before the edit it looks whether its inputs are still there and
 * nothing has come into its output range, and throws its work away otherwise.
 *
 * Not here: the choice (compaction/strategy.ts), the merge (compaction/merge.ts).
 */
import { storageOfKey, type Timestamp } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { ColumnConversions } from './compaction/column-conversions.ts'
import { mergeTables, type Piece } from './compaction/merge.ts'
import { type LevelInput, type Levels, overlapping, type Pick, type PickRules, pickRewrite } from './compaction/pick.ts'
import { pickExcised } from './compaction/pick-excised.ts'
import { ReadCompactions } from './compaction/read-compactions.ts'
import { cutSlices, readPiece, type Slice } from './compaction/slice.ts'
import { slicesAround, sparedTables } from './compaction/spared-tables.ts'
import { type Picker, pickers } from './compaction/strategy.ts'
import type { LevelTable } from './level-table.ts'
import { codecOf, type LsmSettings } from './lsm-options.ts'
import type { TableChange } from './manifest.ts'
import { Arenas } from './memtable/arenas.ts'
import { metaOf, type TableMeta } from './sstable/table-meta.ts'
import type { TableSet } from './table-set.ts'
import type { Version } from './version.ts'

/** Rules of a compaction by hand: all that can be done is done. */
const everything = { level0Tables: 1, garbageShare: 0 }

export class Compactor {
  readonly #io: Io
  readonly #set: TableSet
  readonly #settings: LsmSettings
  readonly #picker: Picker
  readonly #collected: () => Timestamp
  readonly rooms: Arenas
  /** Asked between slices. */
  stopped: () => boolean = () => false
  /** Called when level 0 was compacted in the middle of a longer compaction. */
  drained: () => void = () => {}
  /** By storage id: VACUUM FULL has asked for the space of the versions that were dead at the timestamp. */
  readonly vacuumed = new Map<number, Timestamp>()
  readonly forReads = new ReadCompactions()
  readonly conversions = new ColumnConversions()
  compactions = 0
  /** Bytes of the SSTables written. */
  bytesCompacted = 0

  constructor(io: Io, set: TableSet, settings: LsmSettings, collected: () => Timestamp) {
    this.#io = io
    this.#set = set
    this.#settings = settings
    this.#picker = pickers[settings.compaction]
    this.#collected = collected
    // The blocks at the ends of a slice are in it as a whole.
    this.rooms = new Arenas(io.tasks, 2 * settings.tableBytes, 2)
  }

  /** Does one compaction, if one is due; tells whether. */
  async once(byHand: boolean): Promise<boolean> {
    const { rules } = this.#settings
    const applied: PickRules = byHand ? { ...rules, ...everything } : { ...rules, isVacuumed: this.#isVacuumed }
    const pick =
      this.#damagedPick() ??
      this.#picker.next(this.#levels(), this.#collected(), applied) ??
      pickExcised(this.#set.version.levels) ??
      this.forReads.pick(this.#levels()) ??
      this.conversions.pick(this.#set.version.levels)
    if (pick === undefined) {
      for (const [storage, at] of this.vacuumed) if (at <= this.#collected()) this.vacuumed.delete(storage)
      return false
    }
    await this.#run(pick)
    return !this.stopped()
  }

  readonly #isVacuumed = ({ start, end, collectable }: TableMeta): boolean => {
    for (const [storage, at] of this.vacuumed)
      if (collectable <= at && storageOfKey(start) <= storage && storage <= storageOfKey(end)) return true
    return false
  }

  /** Picks a table with damaged metadata for a rewrite. */
  #damagedPick(): Pick | undefined {
    for (const [level, tables] of this.#set.version.levels.entries()) {
      const table = tables.find(({ file }) => file.needsRewrite && file.damagedBlocks.size === 0)
      if (table !== undefined) return pickRewrite(this.#levels(), level, table.meta)
    }
    return undefined
  }

  #levels(): Levels {
    return this.#set.version.levels.map((tables) => tables.map(({ meta }) => meta))
  }

  async #run(pick: Pick): Promise<void> {
    const { version } = this.#set
    version.retain()
    try {
      if (pick.move) await this.#move(pick)
      else await this.#rewrite(pick, version)
    } finally {
      version.release()
    }
    this.compactions++
  }

  /** Runs between the slices of a long merge, so that writes need not stall until it ends. Returns the bytes written. */
  async #drainLevel0(running: Pick): Promise<number> {
    const { drainLevel0 } = this.#picker
    if (drainLevel0 === undefined || running.level < 2) return 0
    if (2 * this.#set.version.levels[0].length < this.#settings.stallTables) return 0
    const before = this.bytesCompacted
    await this.#run(drainLevel0(this.#levels().slice(0, running.level)))
    this.drained()
    return this.bytesCompacted - before
  }

  async #move(pick: Pick): Promise<void> {
    const removed = changesOf(inputsOf(pick))
    const added = removed.map(({ meta }) => ({ level: pick.outputLevel, meta }))
    await this.#set.edit((version) => (inputsAreThere(version, pick) ? { removed, added } : {}))
  }

  async #rewrite(pick: Pick, version: Version): Promise<void> {
    const [lower, ...upper] = inputsOf(pick)
      .toReversed()
      .map((input) => tablesOf(version, input))
    const spared = await sparedTables(upper.flat(), lower, this.#settings.tableBytes / 4)
    const kept = new Set(spared.map(({ meta }) => meta))
    const inputs = inputsOf({ ...pick, lower: pick.lower.filter((meta) => !kept.has(meta)) })
    // Level 0 overlaps within itself: each of its tables is a source. A deeper level's tables follow each other.
    const sources = inputs.flatMap((input) => {
      const tables = tablesOf(version, input)
      return input.level === 0 ? tables.map((table) => [table]) : [tables]
    })
    const written: TableMeta[] = []
    let done = false
    // Draining level 0 gets about half of the work at most, so that the merge ends under any load.
    let credit = 0
    try {
      for (const slice of slicesAround(cutSlices(sources.flat(), this.#settings.tableBytes), spared)) {
        if (credit >= 0) credit -= await this.#drainLevel0(pick)
        if (this.stopped()) return
        const meta = await this.#mergeSlice(sources, slice, pick.outputLevel, version)
        if (meta !== undefined) written.push(meta)
        credit += this.#settings.tableBytes
      }
      const removed = changesOf(inputs)
      const added = written.map((meta) => ({ level: pick.outputLevel, meta }))
      await this.#set.edit((current) => {
        if (!inputsAreThere(current, pick)) return {}
        done = true
        return { removed, added }
      })
    } catch (error) {
      done = false
      throw error
    } finally {
      if (!done && !this.#io.dead) await this.#set.discard(written.map(({ number }) => number))
    }
  }

  async #mergeSlice(
    sources: readonly (readonly LevelTable[])[],
    slice: Slice,
    level: number,
    version: Version,
  ): Promise<TableMeta | undefined> {
    const [read, room] = [this.rooms.take(0), this.rooms.take(0)]
    try {
      return await this.#mergeIn(read, room, sources, slice, level, version)
    } finally {
      this.rooms.giveBack(read)
      this.rooms.giveBack(room)
    }
  }

  /** @param read where what is merged is read to. @param room where the table is put together. */
  async #mergeIn(
    read: SharedArrayBuffer,
    room: SharedArrayBuffer,
    sources: readonly (readonly LevelTable[])[],
    slice: Slice,
    level: number,
    version: Version,
  ): Promise<TableMeta | undefined> {
    const place = placesIn(read)
    const input: Piece[][] = []
    const storages = new Set<number>()
    for (const tables of sources) {
      const pieces: Piece[] = []
      for (const table of tables) {
        if (!table.overlaps(slice)) continue
        for (const storage of table.file.keyCounts?.storages() ?? []) storages.add(storage)
        const piece = await readPiece(table, slice, place)
        if (piece !== undefined) pieces.push(piece)
      }
      if (pieces.length > 0) input.push(pieces)
    }
    if (input.length === 0) return undefined
    const file = this.#set.newFile()
    const image = await this.#io.tasks.cpu(
      mergeTables,
      {
        sources: input,
        file,
        format: this.#set.format(codecOf(this.#settings, level), this.#settings.blockBytes, storages),
        room,
        threshold: this.#collected(),
        bottom: isBottom(version, level, slice),
      },
      // Those for which the arena had no place left.
      input.flatMap((pieces) => pieces.map((piece) => piece.bytes.buffer)),
    )
    if (image === undefined) return undefined
    await this.#set.write(file, image.bytes)
    this.bytesCompacted += image.bytes.length
    return metaOf(file, file, image.bytes.length, image.properties)
  }
}

/** Gives one piece of the arena after the other, and memory of its own when none is left. */
function placesIn(arena: SharedArrayBuffer): (length: number) => Buffer {
  let at = 0
  return (length) => {
    // Blocks are opened where they were read to.
    const start = (at + 7) & ~7
    if (start + length > arena.byteLength) return Buffer.allocUnsafeSlow(length)
    at = start + length
    return Buffer.from(arena, start, length)
  }
}

function isBottom(version: Version, level: number, slice: Slice): boolean {
  for (let below = level + 1; below < version.levels.length; below++) {
    if (version.overlapping(below, slice).length > 0) return false
  }
  return true
}

/** Newest first. */
function inputsOf({ level, outputLevel, upper, middle = [], lower }: Pick): LevelInput[] {
  return [{ level, tables: upper }, ...middle, { level: outputLevel, tables: lower }]
}

function changesOf(inputs: readonly LevelInput[]): TableChange[] {
  return inputs.flatMap(({ level, tables }) => tables.map((meta) => ({ level, meta })))
}

/** The tables of an input that a version has, in the order of their level. */
function tablesOf(version: Version, { level, tables }: LevelInput): LevelTable[] {
  const wanted = new Set(tables)
  return version.levels[level].filter(({ meta }) => wanted.has(meta))
}

/** Whether nothing has happened to the inputs since they were picked, and nothing has come between them. */
function inputsAreThere(version: Version, pick: Pick): boolean {
  const inputs = inputsOf(pick)
  if (!inputs.every((input) => tablesOf(version, input).length === input.tables.length)) return false
  if (pick.level === pick.outputLevel) return true
  const there = overlapping(
    version.levels[pick.outputLevel].map(({ meta }) => meta),
    inputs.flatMap(({ tables }) => tables),
  )
  return there.length === pick.lower.length
}
