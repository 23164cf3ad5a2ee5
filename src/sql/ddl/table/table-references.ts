/** The `regclass` constants by which a new table's expressions name the table itself. */

import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { DdlContext } from '../../session/contexts.ts'
import type { Place } from './columns.ts'

/** Binds with a catalog that has the table's name, even if the table is still being created. */
export function withOwnName<T>(session: DdlContext, { table: oid, tableName: name, schema }: Place, bind: () => T): T {
  if (session.catalog.relation(oid) !== undefined) return bind()
  const empty = { columns: [], layouts: [], constraints: [], indexes: [], storage: 0, rowType: 0 }
  const descriptor: RelationDescriptor = {
    ...empty,
    kind: 'relation',
    relkind: 'r',
    persistence: 'p',
    oid,
    name,
    schema,
    owner: session.role,
  }
  return session.withCatalog(session.catalog.with([{ kind: 'relation', oid, sub: 0, descriptor }]), bind)
}
