/**
 * What databases share and what names belong to: roles, databases, schemas, settings of roles, tablespaces, extensions,
 * comments.
 *
 * Not here: sessions and their activity (activity.ts).
 */

import { attnumOf, numberOfAttnum } from '../../catalog/column-order.ts'
import type { RoleDescriptor } from '../../catalog/descriptors.ts'
import { systemSettingsOid } from '../../catalog/descriptors.ts'
import { extensions, schemaOfFact } from '../../catalog/extensions.ts'
import { extensionOfFact, factsOf } from '../../catalog/facts.ts'
import { linkedOperator } from '../../catalog/operators.ts'
import {
  databaseOwner,
  formatAcl,
  grantsOn,
  maintainRole,
  membershipOption,
  ownerLacksMaintain,
  predefinedRoles,
  schemaSubject,
  systemAcl,
} from '../../catalog/privileges.ts'
import { dumpedMemberships } from '../../ddl/access/memberships.ts'
import { customSrids } from '../../ddl/database/postgis-objects.ts'
import type { CatalogAccess, DdlContext } from '../../session/contexts.ts'
import { arrayOf } from '../../types/container/array.ts'
import { builtinType } from '../../types/registry.ts'
import { aclArray, type Cells, define, defineIndexed, textArray } from './relation.ts'
import { derivedOid } from './relations.ts'
import { everything, type Selection } from './search.ts'

/** The classes whose comments go to pg_shdescription: databases, tablespaces, roles. */
const sharedClasses = new Set([1262, 1213, 1260])

function validUntil(s: CatalogAccess, r: RoleDescriptor): unknown {
  return r.validUntil === undefined ? null : builtinType(1184).parse(r.validUntil, -1, s.types)
}

function* authid(s: CatalogAccess): Iterable<Cells> {
  for (const r of s.catalog.roles()) {
    yield {
      oid: r.oid,
      rolname: r.name,
      rolsuper: r.superuser,
      rolinherit: r.inherit,
      rolcreaterole: r.createRole,
      rolcreatedb: r.createDatabase,
      rolcanlogin: r.login,
      rolreplication: r.replication,
      rolbypassrls: r.bypassRls,
      rolconnlimit: r.connectionLimit,
      rolpassword: r.password ?? null,
      rolvaliduntil: validUntil(s, r),
    }
  }
}

const powerless: Cells = {
  rolsuper: false,
  rolinherit: true,
  rolcreaterole: false,
  rolcreatedb: false,
  rolcanlogin: false,
  rolreplication: false,
  rolbypassrls: false,
  rolconnlimit: -1,
  rolpassword: null,
  rolvaliduntil: null,
}

function* authidWithPredefined(s: CatalogAccess): Iterable<Cells> {
  yield* authid(s)
  // PostgreSQL 15 has no pg_maintain, so it is listed only while it has members.
  const hasMaintainers = [...s.catalog.roles()].some(({ memberOf }) => memberOf.includes(maintainRole))
  for (const [oid, rolname] of predefinedRoles)
    if (oid !== maintainRole || hasMaintainers) yield { ...powerless, oid, rolname }
}

function* roles(s: CatalogAccess): Iterable<Cells> {
  for (const row of authidWithPredefined(s))
    yield { ...row, rolpassword: '********', rolconfig: textArray(s.catalog.setting(row.oid, 0)?.values) }
}

function* users(s: CatalogAccess): Iterable<Cells> {
  for (const r of roles(s)) {
    if (!r.rolcanlogin) continue
    yield {
      usename: r.rolname,
      usesysid: r.oid,
      usecreatedb: r.rolcreatedb,
      usesuper: r.rolsuper,
      userepl: r.rolreplication,
      usebypassrls: r.rolbypassrls,
      passwd: '********',
      valuntil: r.rolvaliduntil,
      useconfig: r.rolconfig,
    }
  }
}

function* namespaces(s: DdlContext, from: Selection): Iterable<Cells> {
  const everybody = aclArray(s, ['10=UC/10', '=U/10'])
  if (from.builtins) yield { oid: 99, nspname: 'pg_toast', nspowner: 10 }
  if (from.builtins) yield { oid: 11, nspname: 'pg_catalog', nspowner: 10, nspacl: everybody }
  for (const n of from.of('schema')) {
    const subject = schemaSubject(n)
    const acl = n.acl ?? (n.oid === 2200 ? formatAcl(grantsOn(s.catalog, subject)) : undefined)
    yield { oid: n.oid, nspname: n.name, nspowner: subject.owner, nspacl: aclArray(s, acl) }
  }
  if (from.builtins) yield { oid: 13207, nspname: 'information_schema', nspowner: 10, nspacl: everybody }
}

/** Comments on objects that are there from the start. */
const builtinComments: readonly { oid: number; classOid: number; sub: number; text: string }[] = [
  { oid: 2200, classOid: 2615, sub: 0, text: 'standard public schema' },
  { oid: 13500, classOid: 3079, sub: 0, text: 'PL/pgSQL procedural language' },
  { oid: 13563, classOid: 2612, sub: 0, text: 'PL/pgSQL procedural language' },
]

/** The comment on an object, given by a user or from the start. */
export function commentOn(
  s: CatalogAccess,
  oid: number,
  sub: number,
): { readonly classOid: number; readonly text: string } | undefined {
  return (
    s.catalog.comment(oid, numberOfAttnum(s.catalog.relation(oid), sub)) ??
    (sub === 0 ? builtinComments.find((c) => c.oid === oid) : undefined)
  )
}

function* descriptions(s: CatalogAccess, shared: boolean, from = everything(s.catalog)): Iterable<Cells> {
  for (const c of shared || !from.builtins ? [] : builtinComments) {
    if (s.catalog.comment(c.oid) === undefined)
      yield { objoid: c.oid, classoid: c.classOid, objsubid: 0, description: c.text }
  }
  for (const c of from.of('comment')) {
    if (sharedClasses.has(c.classOid) !== shared) continue
    // Releases up to 0.2.0 kept the comment of a dropped column.
    if (s.catalog.relation(c.oid)?.columns[c.sub - 1]?.dropped) continue
    yield {
      objoid: c.oid,
      classoid: c.classOid,
      objsubid: attnumOf(s.catalog.relation(c.oid), c.sub),
      description: c.text,
    }
  }
}

export function defineCluster(): void {
  define('pg_authid', authidWithPredefined)
  define('pg_roles', roles)
  define('pg_user', users)
  define('pg_shadow', function* (s) {
    for (const u of users(s)) yield { ...u, passwd: s.catalog.role(u.usesysid)?.password ?? null }
  })
  define('pg_group', function* (s) {
    for (const r of s.catalog.roles()) {
      if (r.login) continue
      const members = [...s.catalog.roles()].filter((m) => m.memberOf.includes(r.oid)).map((m) => m.oid)
      yield { groname: r.name, grosysid: r.oid, grolist: arrayOf(26, members) }
    }
  })
  define('pg_auth_members', function* (s) {
    for (const r of s.catalog.roles())
      for (const group of r.memberOf)
        yield {
          roleid: group,
          member: r.oid,
          grantor: 10,
          admin_option: r.adminOf?.includes(group) === true,
          inherit_option: membershipOption(r, group, 'inherit'),
          set_option: membershipOption(r, group, 'set'),
        }
  })
  defineIndexed('pg_namespace', namespaces)
  define('pg_collation', (s) =>
    Array.from(s.catalog.collations(), ({ oid, name, schema, owner, provider, locale, nondeterministic }) => ({
      oid,
      collname: name,
      collnamespace: schema,
      collowner: owner,
      collprovider: provider,
      collisdeterministic: !nondeterministic,
      ...(provider === 'i'
        ? { collencoding: -1, colliculocale: locale }
        : { collencoding: 6, collcollate: locale, collctype: locale }),
    })),
  )
  define('pg_cast', ({ catalog }) =>
    catalog.all('cast').map((c) => ({
      oid: c.oid,
      castsource: c.sourceType,
      casttarget: c.targetType,
      castfunc: c.func,
      castcontext: c.context,
      castmethod: c.method,
    })),
  )
  define('pg_operator', ({ catalog }) =>
    catalog.all('operator').map((o) => ({
      oid: o.oid,
      oprname: o.name,
      oprnamespace: o.schema,
      oprowner: o.owner,
      oprkind: o.leftType === 0 ? 'l' : 'b',
      oprcanmerge: o.merges,
      oprcanhash: o.hashes,
      oprleft: o.leftType,
      oprright: o.rightType,
      oprresult: o.result,
      oprcom: linkedOperator(catalog, o, 'commutator'),
      oprnegate: linkedOperator(catalog, o, 'negator'),
      oprcode: o.func,
      oprrest: o.restrictEstimator,
      oprjoin: o.joinEstimator,
    })),
  )
  define('pg_database', function* (s) {
    for (const d of s.catalog.databases()) {
      yield {
        oid: d.oid,
        datname: d.name,
        datdba: d.owner,
        encoding: 6,
        datlocprovider: d.locale?.provider ?? 'c',
        daticulocale: d.locale?.provider === 'i' ? d.locale.name : null,
        datistemplate: d.isTemplate,
        datallowconn: d.allowConnections,
        datconnlimit: d.connectionLimit ?? -1,
        datfrozenxid: 3,
        datminmxid: 1,
        dattablespace: 1663,
        datcollate: d.locale?.provider === 'c' ? d.locale.name : 'C',
        datctype: d.locale?.provider === 'c' ? d.locale.name : 'C',
        datacl: aclArray(s, d.acl),
      }
    }
  })
  define('pg_tablespace', () => [
    { oid: 1663, spcname: 'pg_default', spcowner: 10 },
    { oid: 1664, spcname: 'pg_global', spcowner: 10 },
  ])
  define('pg_db_role_setting', function* (s) {
    const members = [...s.catalog.roles()].filter((role) => dumpedMemberships(s.catalog, role).length > 0)
    for (const d of s.catalog.settings())
      if (d.oid !== systemSettingsOid && (d.database !== 0 || !members.some(({ oid }) => oid === d.oid)))
        yield { setdatabase: d.database, setrole: d.oid, setconfig: textArray(d.values) }
    for (const role of members) {
      const values = [...(s.catalog.setting(role.oid, 0)?.values ?? []), ...dumpedMemberships(s.catalog, role)]
      yield { setdatabase: 0, setrole: role.oid, setconfig: textArray(values) }
    }
  })
  define('pg_default_acl', function* (s) {
    for (const r of s.catalog.roles()) {
      for (const [i, { database, schema, kind, acl }] of (r.defaultAcls ?? []).entries()) {
        if (database !== s.databaseOid || (schema !== 0 && s.catalog.schema(schema) === undefined)) continue
        yield {
          oid: derivedOid(r.oid, i),
          defaclrole: r.oid,
          defaclnamespace: schema,
          defaclobjtype: { relation: 'r', sequence: 'S', function: 'f', schema: 'n', type: 'T' }[kind],
          defaclacl: aclArray(s, acl),
        }
      }
    }
  })
  define('pg_extension', function* (s) {
    yield { oid: 13500, extname: 'plpgsql', extowner: 10, extnamespace: 11, extversion: '1.0' }
    for (const e of s.catalog.extensions()) {
      const table = e.members?.find((oid) => s.catalog.relation(oid)?.name === 'spatial_ref_sys')
      yield {
        oid: e.oid,
        extname: e.name,
        extowner: e.owner,
        extnamespace: e.schema,
        extrelocatable: true,
        extversion: extensions.get(e.name)!.version,
        ...(table && { extconfig: arrayOf(26, [table]), extcondition: arrayOf(25, [customSrids]) }),
      }
    }
  })
  // What was granted on the catalogs from the start, so that a dump leaves it out.
  define('pg_init_privs', function* (s) {
    for (const f of factsOf('pg_class')) {
      if (schemaOfFact(s.catalog, Number(f.oid)) === undefined) continue
      yield {
        objoid: Number(f.oid),
        classoid: 1259,
        privtype: extensionOfFact(f) === undefined ? 'i' : 'e',
        initprivs: aclArray(s, systemAcl(f.relname!)),
      }
    }
    // pg_dump revokes the initial entries that a list lacks, and version 15's default list has no MAINTAIN.
    for (const { oid, owner, acl } of s.cachedSettings.isDump ? s.catalog.relations() : [])
      if (ownerLacksMaintain(acl))
        yield {
          objoid: oid,
          classoid: 1259,
          privtype: 'i',
          initprivs: aclArray(s, [`${owner}=arwdDxt/${owner}`, `${owner}=m/${owner}`]),
        }
    for (const oid of [11, 13207])
      yield {
        objoid: oid,
        classoid: 2615,
        privtype: 'i',
        initprivs: aclArray(s, ['10=UC/10', '=U/10']),
      }
    yield {
      objoid: 2200,
      classoid: 2615,
      privtype: 'i',
      initprivs: aclArray(s, [`${databaseOwner}=UC/${databaseOwner}`, `=U/${databaseOwner}`]),
    }
  })
  defineIndexed('pg_description', (s, from) => descriptions(s, false, from))
  define('pg_shdescription', (s) => descriptions(s, true))
}
