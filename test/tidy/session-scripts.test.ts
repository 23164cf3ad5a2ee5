/** The generator of session scripts writes every kind of table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { tableTraits } from '../../src/sql/catalog/table-traits.ts'
import { modes } from '../sim/sessions/scripts.ts'

test('every table method is drawn', async () => {
  // A database registers the methods.
  await (await open(':memory:')).close()
  const options = Object.values(modes).map((text) => text.replace(/[ '"]/g, '').split(','))
  const drawn = new Set(options.map((one) => tableTraits.of({ relkind: 'r', options: one })))
  const undrawn = tableTraits.all.filter((method) => !drawn.has(method)).map(({ name }) => name)
  assert.deepEqual(undrawn.sort(), ['continuous', 'continuous aggregate'], 'only views, which no session writes')
})
