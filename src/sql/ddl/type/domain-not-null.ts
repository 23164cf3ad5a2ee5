/** The name of a domain's NOT NULL. As for columns, commands find a plain one under its default name. */

import { DbError } from '../../../base/index.ts'
import type { TypeDescriptor } from '../../catalog/descriptors.ts'
import { type DdlContext, objectName } from '../context.ts'

export function namesNotNull(domain: TypeDescriptor, name: string): boolean {
  if (!domain.notNull || domain.checks?.some((c) => c.name === name)) return false
  return name === (domain.notNullConstraint?.name ?? objectName([domain.name], 'not_null'))
}

/** Stores the name, and returns the constraint's OID. */
export function nameNotNull(session: DdlContext, domain: TypeDescriptor, name: string): number {
  if (domain.checks?.some((c) => c.name === name))
    throw new DbError('duplicate_object', `constraint "${name}" for domain "${domain.name}" already exists`)
  const oid = domain.notNullConstraint?.oid ?? session.newOid()
  session.change('type', domain.oid, { ...domain, notNull: true, notNullConstraint: { oid, name } })
  return oid
}
