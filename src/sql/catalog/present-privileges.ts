/** Lays the present roles, owners, grants and policies over the catalog of a past snapshot. */
import type { Catalog, Change } from './catalog.ts'
import type { Descriptor } from './descriptors.ts'

export class PresentPrivileges {
  #last: { readonly past: Catalog; readonly present: Catalog; readonly merged: Catalog } | undefined

  /** Returns the same catalog until an argument changes. */
  over(past: Catalog, present: Catalog): Catalog {
    if (past === present) return past
    if (this.#last?.past !== past || this.#last.present !== present)
      this.#last = { past, present, merged: past.with(changesOf(past, present)) }
    return this.#last.merged
  }
}

function* changesOf(past: Catalog, present: Catalog): Iterable<Change> {
  const put = (descriptor: Descriptor): Change => ({ kind: descriptor.kind, oid: descriptor.oid, sub: 0, descriptor })
  for (const { oid } of past.roles())
    if (present.role(oid) === undefined) yield { kind: 'role', oid, sub: 0, descriptor: undefined }
  yield* [...present.roles(), ...present.databases(), ...present.systemGrants()].map(put)
  for (const schema of past.schemas()) {
    const { owner, acl } = present.schema(schema.oid) ?? schema
    yield put({ ...schema, owner, acl })
  }
  for (const f of past.functions()) {
    const now = present.function(f.oid)
    const { owner, acl } = now ?? f
    const securityDefiner = f.securityDefiner && now?.securityDefiner === true && owner === f.owner
    yield put({ ...f, owner, acl, securityDefiner })
  }
  for (const relation of past.relations()) {
    const now = present.relation(relation.oid)
    if (now === undefined || now === relation) continue
    const { owner, acl, rowSecurity, forceRowSecurity, policies } = now
    const columns = relation.columns.map((column, i) => ({ ...column, acl: now.columns[i]?.acl }))
    yield put({ ...relation, owner, acl, rowSecurity, forceRowSecurity, policies, columns })
  }
}
