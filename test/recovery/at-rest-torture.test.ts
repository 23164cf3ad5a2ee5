/** Runs the storage torture with encryption and a cold tier, and with each planted bug. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { scaled } from '../scale.ts'
import { atRestPlants } from '../torture/at-rest-plants.ts'

const main = join(import.meta.dirname, '../torture/at-rest-main.ts')
const run = (...args: string[]) =>
  spawnSync(process.execPath, [main, '--cuts', scaled('15', '60'), ...args], { encoding: 'utf8' })

test('power cuts during key rotations and tier moves lose nothing', () => {
  const { status, stderr } = run()
  assert.equal(status, 0, stderr)
})

for (const { name, guards } of scaled([], atRestPlants))
  test(`the torture notices that ${name}`, () => {
    const { status, stderr } = run('--plant', name)
    assert.equal(status, 1)
    assert.match(stderr, guards)
  })
