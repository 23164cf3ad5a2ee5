/** The spatial index method: GiST and SP-GiST over point, box, geometry and geography. cells.ts has the layout. */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { EntryWriter } from '../../execute/modify/index-writer.ts'
import type { IndexMethod } from '../../methods/index-method.ts'
import type { Value } from '../../types/type.ts'
import { cellsOf, writeEntry } from './cells.ts'
import { spaceOf } from './spaces.ts'
import { spatialPaths } from './spatial-path.ts'

class SpatialWriter extends EntryWriter {
  readonly #space = spaceOf(this.index.access.info.columns[0])!
  readonly #key = new ByteWriter(64)

  protected entriesOf(x: Execution, row: readonly Value[], key: Uint8Array): Uint8Array[] {
    const value = this.columnValue(x, row, 0)
    const box = value === null ? undefined : this.#space.boundsOf(value)
    writeEntry(this.index.access.codec.storage, box && cellsOf(box, this.#space.scale), this.#key)
    this.#key.range(key, 4, key.length)
    return [this.#key.copy()]
  }
}

export const spatialMethod: IndexMethod = {
  name: 'spatial',
  keyTypes: [],
  singleColumn: true,
  owns: ({ method, version, columns }) =>
    (method === 'gist' || method === 'spgist') && version === 2 && spaceOf(columns[0]) !== undefined,
  paths: spatialPaths,
  writer: (index) => new SpatialWriter(index),
}
