/** Creates definitions as earlier releases stored them. */
import type { RelationDescriptor } from '../../src/sql/catalog/descriptors.ts'
import { CatalogWriter } from '../../src/sql/session/transaction/catalog-writer.ts'

/** The fields of an index column that 0.0.1 lacked. */
export const layoutFields = ['byLength', 'pivots', 'locale']

/** Omits the fields from the columns of the tables and indexes that the work defines in this process. */
export async function withoutFields<T>(fields: readonly string[], work: () => Promise<T>): Promise<T> {
  const { changeIn } = CatalogWriter.prototype
  CatalogWriter.prototype.changeIn = function (...given) {
    const { columns = [], index } = (given[3] ?? {}) as Partial<RelationDescriptor>
    if (given[1] === 'relation')
      for (const column of index?.columns ?? columns) for (const field of fields) Reflect.deleteProperty(column, field)
    return changeIn.apply(this, given)
  }
  try {
    return await work()
  } finally {
    CatalogWriter.prototype.changeIn = changeIn
  }
}
