/** The uniqueness check of bulk-loaded rows. They are sorted instead of looked up, so it runs at the statement's end. */
import { DbError, END, storageOfKey, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import { compareAt, type Slab } from '../../../storage/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { LargeValueReader } from '../large-values.ts'
import type { Writing } from '../modify/row-writer.ts'
import { rowSpan, type TableAccess } from '../tables.ts'

export interface RepeatedRow {
  /** Only the key's columns are set. */
  readonly values: Value[]
  /** The number that the row was appended with. */
  readonly line: number
}

/** Returns a staged row whose key an earlier staged row has. */
export function* findRepeatedRow(x: Execution, access: TableAccess): Writing<RepeatedRow | undefined> {
  const staged = x.tx.overlay.staged(access.descriptor.storage)
  const mayRepeat = staged?.hasStatement(x.tx.statement) === true && !staged.isAscending
  const scan = mayRepeat ? staged.scan(rowSpan(access.descriptor), Number.POSITIVE_INFINITY, false) : undefined
  let last: Slab | undefined
  for (let lastStart = 0, lastLength = 0; scan !== undefined;) {
    if (x.tick()) yield YIELD
    const step = scan.current()
    if (step === END) break
    if (step === WAIT) {
      x.blocker = scan
      yield WAIT
      continue
    }
    const { slab, keyStart, keyEnd, valueEnd, tag } = scan.record
    if (
      last !== undefined &&
      compareAt(slab.view, keyStart, keyEnd - keyStart, last.view, lastStart, lastLength) === 0
    ) {
      const reader = new LargeValueReader(x.tx, x, access, 'latest', access.keyColumns, false)
      const [key, tuple] = [copyOf(slab.bytes, keyStart, keyEnd), copyOf(slab.bytes, keyEnd, valueEnd)]
      const row = yield* reader.assemble(key, tuple, 0)
      const values: Value[] = []
      for (const column of access.keyColumns) values[column - 1] = access.read(column, row.bytes, row.view, 0)
      return { values, line: tag }
    }
    last = slab
    lastStart = keyStart
    lastLength = keyEnd - keyStart
    scan.advance()
  }
  return undefined
}

/** Returns the error for a row key that turned out, at commit, to be another transaction's too. */
export function primaryKeyViolation(catalog: Catalog, key: Uint8Array): DbError {
  const table = [...catalog.relations()].find(({ storage, index }) => storage === storageOfKey(key) && !index)
  const constraint = table?.indexes.map((oid) => catalog.relationOf(oid)).find(({ index }) => index!.primary)?.name
  return new DbError('unique_violation', `duplicate key value violates unique constraint "${constraint}"`, {
    detail: 'A concurrent transaction inserted the same key, and committed first.',
    schema: table && catalog.schema(table.schema)?.name,
    table: table?.name,
    constraint,
  })
}
