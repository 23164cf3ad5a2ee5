/** The row keys whose bounding boxes overlap a search window: overlap, containment and radius queries. */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Execution, NodeDescription } from '../../execute/execution.ts'
import { KeyScan, keyScanDescription } from '../../execute/scan/key-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { spheroidDeviation } from '../../functions/spatial/spherical.ts'
import type { Box } from '../../types/spatial/geometry.ts'
import { type CellIndex, CellReader, type Region } from './cell-reader.ts'
import type { Space } from './spaces.ts'

/** Everything within a distance of a box. */
export interface Vicinity {
  readonly box: Box
  readonly radius: number
}

export interface SearchWindow {
  /** Returns null if no row can match. It may suspend. */
  vicinity(x: Execution): Vicinity | null
  readonly text: string
}

export class WindowScan extends KeyScan {
  readonly #index: IndexAccess
  readonly #space: Space
  readonly #window: SearchWindow
  readonly #reader: CellReader
  /** First in, first out, so that one request serves a whole level of splits. */
  #regions: Region[] = []
  #vicinity: Vicinity | null | undefined
  #at = 0

  constructor(index: IndexAccess, cells: CellIndex, window: SearchWindow) {
    super()
    this.#index = index
    this.#window = window
    this.#space = cells.space
    this.#reader = new CellReader(cells, {
      region: (region) => this.#regions.push(region),
      entry: (area) => this.#isNear(area!),
    })
  }

  /** Spares the rows in the corners of a radius search's window. */
  #isNear(area: Box): boolean {
    const { box, radius } = this.#vicinity!
    return radius === 0 || this.#space.leastDistance(box, area) <= radius * (1 + spheroidDeviation)
  }

  open(x: Execution): void {
    x.session.requireFilled(this.#index.descriptor)
    this.close()
    this.#reader.keys.clear()
    this.#at = 0
    this.#vicinity = undefined
  }

  next(x: Execution): Step {
    const reader = this.#reader
    if (this.#vicinity === undefined) {
      this.#vicinity = this.#window.vicinity(x)
      if (this.#vicinity !== null) reader.start(this.#space.around(this.#vicinity.box, this.#vicinity.radius))
    }
    while (this.#at === reader.keys.count) {
      if (this.#regions.length === 0) return END
      if (x.spent) return YIELD
      reader.keys.clear()
      this.#at = 0
      const limit = x.tx.isRemote('read') ? knobs.prefetchWindowRows : knobs.localSpatialEntries
      const [region] = this.#regions
      if (reader.want(x, region, limit))
        for (const later of this.#regions.slice(1, knobs.spatialRegionsPerRequest)) reader.want(x, later, limit)
      const step = reader.read(x, region, limit)
      if (step !== ROW) return step
      this.#regions.shift()
    }
    return this.select(reader.keys, this.#at++)
  }

  close(): void {
    this.#reader.close()
    this.#regions = []
  }

  describe(): NodeDescription {
    return keyScanDescription(this.#index.descriptor.name, this.#window.text)
  }
}
