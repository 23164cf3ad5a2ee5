/** The vector index method: pgvector's hnsw and ivfflat, both stored as an inverted file. cells.ts has the layout. */

import { DbError } from '../../../base/index.ts'
import type { IndexColumn } from '../../catalog/descriptors.ts'
import type { AccessMethod, IndexParameters } from '../../ddl/index/index-definer.ts'
import { defaultOperatorClass } from '../../functions/registry.ts'
import type { IndexMethod } from '../../methods/index-method.ts'
import { halfvecOid } from '../../types/oids.ts'
import { tendCells } from './cell-maintenance.ts'
import { KnownCells } from './cells.ts'
import { neighbourPaths } from './neighbour-path.ts'
import { buildVectorIndex } from './vector-build.ts'
import { VectorWriter } from './vector-writer.ts'

/** Raises invalid_parameter_value, program_limit_exceeded. */
function requireDimensions({ type, typmod }: IndexColumn, method: string): void {
  const mostDimensions = type === halfvecOid ? 4000 : 2000
  if (typmod < 0)
    throw new DbError('invalid_parameter_value', 'column does not have dimensions', {
      hint: 'Give it the type vector(n), or index an expression: (embedding::vector(n)).',
    })
  if (typmod > mostDimensions)
    throw new DbError(
      'program_limit_exceeded',
      `column cannot have more than ${mostDimensions} dimensions for ${method} index`,
    )
}

/** Raises invalid_parameter_value when hnsw's parameters do not fit each other. */
function requireCandidates(options: readonly string[]): void {
  const read = (name: string, usual: number) =>
    Number(options.find((o) => o.startsWith(`${name}=`))?.slice(name.length + 1) ?? usual)
  if (read('ef_construction', 64) < 2 * read('m', 16))
    throw new DbError('invalid_parameter_value', 'ef_construction must be greater than or equal to 2 * m')
}

function accessMethod(name: string, oid: number, parameters: IndexParameters): AccessMethod {
  return {
    name,
    oid,
    parameters,
    hasDefaultClass: (type) => defaultOperatorClass(oid, type.oid) !== undefined,
    checkColumn: (column) => requireDimensions(column, name),
  }
}

export const vectorMethod: IndexMethod = {
  name: 'vector',
  degrades: true,
  owns: ({ method }) => method === 'hnsw' || method === 'ivfflat',
  accessMethods: [
    accessMethod('ivfflat', 15_597, { lists: [1, 32768] }),
    {
      ...accessMethod('hnsw', 15_598, { m: [2, 100], ef_construction: [4, 1000] }),
      checkParameters: requireCandidates,
    },
  ],
  service: () => new KnownCells(),
  paths: neighbourPaths,
  writer: (index) => new VectorWriter(index),
  build: buildVectorIndex,
  maintain: tendCells,
}
