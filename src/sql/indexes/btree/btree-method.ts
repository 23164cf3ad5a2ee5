/** The default index method: entries in key order. It also stores BRIN, GiST over scalars, and old hash and range indexes. */

import { extensionOf } from '../../catalog/extensions.ts'
import type { IndexMethod } from '../../methods/index-method.ts'
import type { DdlContext } from '../../session/contexts.ts'
import { boxOid, geographyOid, geometryOid, hstoreOid, pointOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { btreePath } from './btree-path.ts'
import { operatorPaths } from './operator-path.ts'

const isOrdered = (type: Type): boolean => type.oid === hstoreOid || type.ordered

function baseOf(type: Type, session: DdlContext): Type {
  return type.kind === 'd' ? baseOf(session.types.types.type(type.base), session) : type
}

const geometric = [pointOid, boxOid]

function hasGistClass(declared: Type, session: DdlContext): boolean {
  const type = baseOf(declared, session)
  if (type.oid === hstoreOid || type.kind === 'r' || type.kind === 'm' || type.name === 'tsvector') return true
  if (extensionOf(type.oid) === 'ltree') return /^_?ltree$/.test(type.name)
  if ([...geometric, geometryOid, geographyOid].includes(type.oid)) return true
  const scalar = type.ordered && type.category !== 'A' && type.kind !== 'c' && type.name !== 'jsonb'
  return scalar && extensionOf(type.oid) === undefined && session.catalog.extensionNamed('btree_gist') !== undefined
}

export const btreeMethod: IndexMethod = {
  name: 'btree',
  ordered: true,
  accessMethods: [
    {
      name: 'btree',
      oid: 403,
      sorted: true,
      includes: true,
      multicolumn: true,
      exclusion: 'equality',
      hasDefaultClass: isOrdered,
    },
    { name: 'hash', oid: 405, exclusion: 'equality', hasDefaultClass: isOrdered },
    { name: 'brin', oid: 3580, multicolumn: true, hasDefaultClass: (type) => type.oid !== hstoreOid && type.ordered },
    { name: 'gist', oid: 783, includes: true, multicolumn: true, exclusion: 'overlap', hasDefaultClass: hasGistClass },
    {
      name: 'spgist',
      oid: 4000,
      includes: true,
      exclusion: 'overlap',
      hasDefaultClass: (type, session) =>
        baseOf(type, session).kind === 'r' ||
        geometric.includes(baseOf(type, session).oid) ||
        ['text', 'varchar', 'inet', 'cidr'].includes(baseOf(type, session).name),
    },
  ],
  paths(index, request) {
    return [btreePath(index, request), ...operatorPaths(index, request)].filter((path) => path !== undefined)
  },
}
