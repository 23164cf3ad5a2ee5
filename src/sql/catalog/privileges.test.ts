import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Catalog } from './catalog.ts'
import type { RelationDescriptor, RoleDescriptor } from './descriptors.ts'
import { Rights, shownAcl } from './privileges.ts'

function role(oid: number, name: string, more: Partial<RoleDescriptor> = {}): RoleDescriptor {
  return {
    ...{
      kind: 'role',
      oid,
      name,
      owner: oid,
      superuser: false,
      inherit: true,
      createRole: false,
      createDatabase: false,
    },
    ...{ login: true, replication: false, bypassRls: false, connectionLimit: -1, password: undefined },
    ...{ validUntil: undefined, memberOf: [], ...more },
  }
}

function catalogOf(...roles: RoleDescriptor[]): Catalog {
  return Catalog.empty(5).with(roles.map((r) => ({ kind: 'role', oid: r.oid, sub: 0, descriptor: r })))
}

function table(owner: number, acl?: string[]): RelationDescriptor {
  return { kind: 'relation', oid: 20_000, name: 't', relkind: 'r', owner, acl, columns: [] } as never
}

const ada = role(101, 'ada')
const staff = role(102, 'staff')

test('lists have roles by id, those of older catalogs by name', () => {
  const catalog = catalogOf(ada, staff, role(103, 'Ann "B"'))
  assert.deepEqual(shownAcl(catalog, ['101=r*w/102', '=r/102', '103=a/102']), [
    'ada=r*w/staff',
    '=r/staff',
    '"Ann ""B"""=a/staff',
  ])
  for (const acl of [['101=r/102'], ['ada=r/staff']]) {
    assert.ok(new Rights(catalog, ada).mayWith(table(102, acl), 'r'))
    assert.ok(!new Rights(catalog, ada).mayWith(table(102, acl), 'w'))
  }
  // Whoever gets the name of a role that is gone gets nothing of what it had.
  assert.ok(!new Rights(catalogOf(role(104, 'ada')), role(104, 'ada')).mayWith(table(102, ['101=r/102']), 'r'))
})

test('rights come by way of groups that inherit', () => {
  const all = role(105, 'all')
  for (const [inherit, may] of [
    [true, true],
    [false, false],
  ]) {
    const between = role(102, 'staff', { memberOf: [105], inherit })
    const member = role(101, 'ada', { memberOf: [102] })
    const rights = new Rights(catalogOf(member, between, all), member)
    assert.equal(rights.mayWith(table(105), 'r'), may)
    assert.ok(rights.memberships.has(105))
  }
})

test('an owner may lose rights and give them back', () => {
  const rights = new Rights(catalogOf(ada), ada)
  assert.ok(rights.mayWith(table(101), 'D'))
  assert.ok(!rights.mayWith(table(101, []), 'r'))
  assert.equal(rights.lettersOn({ kind: 'relation', owner: 101, acl: [] }, true), 'arwdDxtm')
})
