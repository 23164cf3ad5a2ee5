/** One seed of the backup simulation, and its planted bugs. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { scaled } from '../scale.ts'
import { backupPlants } from '../sim/backup/plants.ts'
import { runBackupSeed } from '../sim/backup/run.ts'

test('restores equal the history under faults (npm run sim -- --workload backup --seed 1 --seconds 15)', async () => {
  assert.deepEqual((await runBackupSeed({ seed: '1', seconds: 15 })).violations, [])
})

test('so do they with tiny knobs (npm run sim -- --workload backup --seed 11 --seconds 3)', async () => {
  assert.deepEqual((await runBackupSeed({ seed: '11', seconds: 3 })).violations, [])
})

for (const { name } of scaled([], backupPlants))
  test(`the simulation finds the planted bug ${name}`, async () => {
    await promisify(execFile)(process.execPath, [join(import.meta.dirname, '../sim/backup/plants.ts'), name])
  })
