/** The generator of migration histories draws every column type, ALTER TABLE action and DDL command of the product. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadModule, parseSync } from 'libpg-query'
import { ddlCommands } from '../../src/sql/ddl/commands.ts'
import { enumValues } from '../../src/sql/parse/supported-nodes.ts'
import { OpaqueType, UnsupportedType } from '../../src/sql/types/catalog-types.ts'
import { builtinTypes } from '../../src/sql/types/registry.ts'
import { Draw } from '../sql/differential/random.ts'
import { bare, Schema } from '../sql/migrations/schema.ts'
import { drawStep } from '../sql/migrations/steps.ts'
import { extensionTypeValues } from '../sql/migrations/type-values.ts'
import { Writer } from '../sql/migrations/writer.ts'

const objects = `schema s0; r public.t1; p public.t2; v public.v3; m public.m4; S public.z5; c public.y6; enum public.y7;
  domain public.y8  integer; label low public.y7; child public.t1 public.t2; column id public.t1 integer; column a public.t1 text;
  column b public.t1 integer s; column n public.t1 integer d; column id public.t2 integer; column id public.v3 integer;
  column id public.y6 integer; index public.i9 public.t1; constraint k10 public.t1 p; trigger g11 public.t1; rule u12 public.t1;
  policy p13 public.t1; function public.f14`
const rows = [...objects.split(/;\s+/), ...Object.keys(extensionTypeValues).map((name) => `extension ${name}`)]
const writer = new Writer(new Draw(1), new Schema(rows.map((row) => [...row.split(' '), '', '', ''])))
await loadModule()
const drawn = new Set(
  Array.from({ length: 8000 }, () => JSON.stringify(parseSync(drawStep(writer))).match(/\w+/g)!).flat(),
)
for (let i = 0; i < 20_000; i++) drawn.add(bare(writer.type()).replaceAll('"', ''))
const undrawn = (names: readonly string[]): string[] => names.filter((name) => !drawn.has(name)).sort()

test('every column type is drawn', () => {
  const isStorable = (type: object): boolean => !(type instanceof OpaqueType || type instanceof UnsupportedType)
  const types = [...builtinTypes.values()].filter(
    (type) => 'brm'.includes(type.kind) && type.category !== 'A' && isStorable(type),
  )
  // PostgreSQL rejects a regrole constant in a definition.
  assert.deepEqual(undrawn(types.map(({ name }) => name)), ['regrole'])
})

test('every ALTER TABLE action is drawn', () => {
  // The grammar gives AT_AddConstraint for USING INDEX too.
  assert.deepEqual(undrawn(enumValues.AlterTableType.trim().split(/\s+/)), ['AT_AddIndexConstraint'])
})

test('every command that changes a schema is drawn', () => {
  const others = / |Role|db|Database|System|Publication|AlterTS|PLang|Invalidate/
  assert.deepEqual(undrawn(Object.keys(ddlCommands).filter((name) => !others.test(name))), [])
})
