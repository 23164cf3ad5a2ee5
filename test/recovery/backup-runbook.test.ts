import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { startNode } from '../cluster/node-process.ts'
import { runRunbook } from './runbook.ts'

test('the commands of the backup runbook work', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-runbook-'))
  const node = await startNode(join(directory, 'data'))
  t.after(() => node.end().then(() => rmSync(directory, { recursive: true })))
  const output = await runRunbook('docs/operating/backup.md', { URL: node.url, BACKUPS: directory })
  assert.match(output['Back up'], /full backup.*incremental backup.* 0 problems/s)
  assert.match(output['Schedule encrypted backups'], /nightly.*here.*nightly.*there/s)
  assert.match(output['Undo DROP TABLE'], /tea/)
  assert.match(output['Read the past'], /tea/)
})
