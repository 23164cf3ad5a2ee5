/** Checksum verification of SSTables, and the key spans of their damaged blocks. */
import { knobs } from '../../../base/index.ts'
import type { Integrity, Span } from '../../engine.ts'
import { intersection } from '../../spans.ts'
import { excise } from '../excise.ts'
import type { LevelTable } from '../level-table.ts'
import type { TableSet } from '../table-set.ts'

export class TableIntegrity implements Integrity {
  readonly #set: TableSet
  readonly #changed: (spans: readonly Span[]) => void

  /** @param changed called when a compaction may be due, and as soon as keys of the spans are removed */
  constructor(set: TableSet, changed: (spans: readonly Span[]) => void) {
    this.#set = set
    this.#changed = changed
  }

  damaged(): (Span & { readonly path: string })[] {
    return this.#set.version.levels
      .flat()
      .flatMap((table) => damagedSpans(table).map((span) => ({ ...span, path: table.file.path })))
  }

  async verify(pace: (bytes: number) => Promise<void>): Promise<void> {
    await this.#set.repairManifest()
    for (const file of this.#set.liveFiles()) {
      if (file.coldObject !== undefined || file.dropped) continue
      file.references++
      await file.verifyMetadata().finally(() => file.release())
      if (file.needsRewrite) this.#changed([])
      for (let first = 0; first < file.index.count && !file.dropped; first += knobs.verifiedBlocksPerRead) {
        file.references++
        const bytes = await file.verify(first, knobs.verifiedBlocksPerRead).finally(() => file.release())
        await pace(bytes)
      }
    }
  }

  async dropDamaged(span: Span): Promise<void> {
    await this.#set.edit(
      ({ levels }) => {
        const cuts = levels.flatMap((tables, level) =>
          tables.map((table) => {
            const spans = damagedSpans(table).flatMap((damaged) => intersection(damaged, span) ?? [])
            return excise([...levels.slice(0, level).map(() => []), [table.meta]], spans)
          }),
        )
        return { removed: cuts.flatMap(({ removed }) => removed), added: cuts.flatMap(({ added }) => added) }
      },
      () => this.#changed([span]),
    )
  }
}

/** A key's versions can continue in the next block, so a block's span includes that block's first key. */
function damagedSpans({ file, meta }: LevelTable): Span[] {
  const { bytes, keyStart, count } = file.index
  const firstKey = (block: number): Uint8Array => bytes.subarray(keyStart[block], keyStart[block + 1])
  return [...file.damagedBlocks].flatMap((block) => {
    const end = Buffer.concat([block + 1 < count ? firstKey(block + 1) : file.lastKey, Uint8Array.of(0)])
    return intersection({ start: firstKey(block), end }, meta) ?? []
  })
}
