/** Tells the storage engine the shapes of the committed tables, so that flushes and compactions store their rows by column. */
import type { ShapeSource } from '../../storage/index.ts'
import { shapesIn } from '../catalog/table-shapes.ts'
import type { Database } from '../session/database/database.ts'
import type { DatabaseService } from '../session/modules.ts'

export function tableShapes(database: Database): DatabaseService {
  let cached: ShapeSource | undefined
  const shapeOf: ShapeSource = (storage) => {
    cached ??= shapesIn(
      [...database.databases()].map(({ oid }) => database.catalog(oid)),
      database.store.versionGate,
    )
    return cached(storage)
  }
  const start = (): void => database.store.engine.storeColumnsOf?.(shapeOf)
  const forget = (): void => {
    cached = undefined
  }
  return { start, startFromCopy: start, catalogChanged: forget, sharedChanged: forget }
}
