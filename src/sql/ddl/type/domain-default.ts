/**
 * A domain copies its base domain's default when it is created. One without a stored default still reads its base's, as those of
 * earlier releases must, so a change first stores what such a domain has had.
 */
import type { Catalog } from '../../catalog/catalog.ts'
import { nullOf } from '../../catalog/derived-parts.ts'
import type { TypeDescriptor } from '../../catalog/descriptors.ts'
import type { Expr } from '../../query.ts'
import type { DdlContext } from '../context.ts'

export function defaultOfType(catalog: Catalog, oid: number): Expr | undefined {
  const type = catalog.type(oid)
  return type?.form === 'domain' ? (type.default ?? defaultOfType(catalog, type.base!)) : undefined
}

export function setDomainDefault(session: DdlContext, domain: TypeDescriptor, value: Expr | undefined): void {
  const { catalog } = session
  const kept = defaultOfType(catalog, domain.oid) ?? (value && nullOf(value.type))
  for (const above of kept === undefined ? [] : catalog.all('type'))
    if (above.form === 'domain' && above.base === domain.oid && above.default === undefined)
      session.change('type', above.oid, { ...above, default: kept })
  const below = defaultOfType(catalog, domain.base!)
  session.change('type', domain.oid, { ...domain, default: value ?? (below && nullOf(below.type)) })
}
