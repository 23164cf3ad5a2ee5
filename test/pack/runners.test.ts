/** The package in the test runners that users have: node:test, vitest, and jest as it comes, which takes CommonJS only. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { releaseTest, scaled } from '../scale.ts'
import { root, tools } from './installed.ts'
import { below, fromTarball } from './routes.ts'

const body = readFileSync(join(import.meta.dirname, 'runners/body.js.txt'), 'utf8')

const files = {
  'node.test.mjs': `import { strict as assert } from 'node:assert'
    import { mock, test } from 'node:test'
    import { DbError, sim } from 'latticedb/testing'
    const equal = assert.deepEqual
    const fakeTimers = () => mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] })
    const realTimers = () => mock.timers.reset()
    ${body}`,
  'vitest.spec.ts': `import { expect, test, vi } from 'vitest'
    import { createPool } from 'latticedb/pg'
    import { DbError, sim } from 'latticedb/testing'
    const equal = (a: unknown, b: unknown) => expect(a).toEqual(b)
    const fakeTimers = () => vi.useFakeTimers()
    const realTimers = () => vi.useRealTimers()
    ${body.replaceAll('(cluster)', '(cluster: any)').replaceAll('(e)', '(e: any)')}
    test('a crash under a pooled connection raises no uncaught error', sim({ nodes: 3 }, async (cluster: any) => {
      const pool = createPool(cluster.connect(1))
      const [held] = await Promise.all([pool.connect(), pool.query('select')])
      await cluster.crash(1)
      await cluster.restart(1)
      await expect(held.query('select')).rejects.toThrow()
      held.release()
      await pool.query('select')
    }))`,
  'jest.check.js': `const { DbError, sim } = require('latticedb/testing')
    const equal = (a, b) => expect(a).toEqual(b)
    const fakeTimers = () => jest.useFakeTimers()
    const realTimers = () => jest.useRealTimers()
    ${body}
    test('embedded SQL and event stores', async () => {
      const db = await require('latticedb').open(':memory:')
      equal(await db.sql\`select to_tsvector('german', 'Häuser')::text as v\`, [{ v: "'haus':1" }])
      await db.query("create role ada password 'päss'")
      await db.close()
      const store = await require('latticedb/events').EventStore.open('numbers', { schema: { type: 'integer' } })
      await store.append([1, 2])
      equal(store.count, 2)
      await store.close()
    })`,
  'jest.config.cjs': `module.exports = { testMatch: ['**/*.check.js'], testTimeout: 30000, haste: { enableSymlinks: false } }`,
  'vitest.config.mjs': `export default { test: { include: ['**/*.spec.ts'], testTimeout: 30000 } }`,
}

const commands: Record<string, string> = {
  'node:test': 'node --test node.test.mjs',
  vitest: `node ${tools}/vitest/vitest.mjs run`,
  jest: `node ${tools}/jest/bin/jest.js --ci`,
}

const here = below(fromTarball)
here.write('package.json', '{"private":true}')
for (const [name, text] of Object.entries(files)) here.write(name, text)

for (const [runner, command] of Object.entries(commands)) {
  test(`${runner} passes`, async () => {
    const { status, stdout, stderr } = await here.attempt(command)
    assert.equal(status, 0, stdout + stderr)
  })
  test(`a failure in ${runner} tells its seed and how to replay it`, async () => {
    const onlyPlanted =
      runner === 'node:test' ? command.replace('--test', '$& --test-name-pattern=planted') : `${command} -t planted`
    const { status, stdout, stderr } = await here.attempt(`PLANTED=1 ${scaled(onlyPlanted, command)}`)
    assert.notEqual(status, 0)
    assert.match(
      stdout + stderr,
      /seed 2, replay: LATTICE_SEED=2 (node --test|npx vitest run|npx jest) .*a planted failure/,
    )
    assert.match(stdout + stderr, /Expected|expected/)
  })
}

releaseTest('tools/pack.ts writes the same library to a directory', async () => {
  const elsewhere = below(fromTarball)
  assert.equal(
    await elsewhere.run(
      `node ${root}/tools/pack.ts dist >&2 && diff -rq dist/lib ${fromTarball.package}/lib | sed -n /^Only/p`,
    ),
    '',
  )
})
