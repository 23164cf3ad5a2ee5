/** The generator of table modes draws every entry of the product's registries. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { tableTraits } from '../../src/sql/catalog/table-traits.ts'
import { enumValues } from '../../src/sql/parse/supported-nodes.ts'
import { Draw } from '../sql/differential/random.ts'
import { drawType } from '../sql/modes/columns.ts'
import { outcome, runner, tableKinds } from '../sql/modes/table-history.ts'
import { alterForms } from '../sql/modes/table-steps.ts'

test('every form of ALTER TABLE is drawn', () => {
  assert.deepEqual(Object.keys(alterForms).sort(), enumValues.AlterTableType.match(/(?<=AT_)\w+/g)!.sort())
})

test('every table method, and every type that has values, is drawn', async () => {
  await using db = await open(':memory:')
  const run = runner(() => db)
  const options = Object.values(tableKinds).map(([, text]) => text.replaceAll(' ', '').split(','))
  const methods = new Set(options.map((one) => tableTraits.of({ relkind: 'r', options: one })))
  const undrawn = tableTraits.all.filter((method) => !methods.has(method))
  assert.deepEqual(
    undrawn.map(({ name }) => name).sort(),
    ['continuous', 'continuous aggregate'],
    'only the views that steps create',
  )

  for (const [name] of await run('select name from pg_available_extensions'))
    await run(`create extension if not exists "${name}"`)
  const draw = new Draw(1)
  const drawn = new Set(draw.times(5000, 5000, () => drawType(draw)))
  const missing: string[] = []
  for (const [name] of await run("select typname from pg_type where typtype in ('b', 'r', 'm') and typarray <> 0"))
    if (!drawn.has(name) && (await outcome(run, `select '1'::"${name}"`)) !== '0A000') missing.push(name)
  assert.deepEqual(missing, ['gtsvector'], 'only the internal type of index entries')
})
