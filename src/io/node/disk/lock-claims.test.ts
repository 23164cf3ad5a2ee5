import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { lockDirectory } from './directory-lock.ts'
import { claimDirectory, judge, thisProcess } from './lock-claims.ts'

test('a claim is dead only if that can be proved', () => {
  const local = { ...thisProcess(tmpdir()), local: true }
  const mounted = { ...local, local: false }
  const elsewhere = { host: 'other', boot: 'other' }
  assert.equal(judge(local, local), 'dead')
  assert.equal(judge(local, mounted), 'alive')
  assert.equal(judge(mounted, local), 'alive')
  assert.equal(judge({ ...mounted, pid: spawnSync('true').pid }, local), 'dead')
  assert.equal(judge({ ...mounted, boot: 'earlier' }, mounted), 'dead')
  assert.equal(judge({ ...mounted, ...elsewhere }, mounted), 'renewing')
  assert.equal(judge({ ...local, ...elsewhere }, mounted), 'alive')
})

test('without a socket, claims exclude each other, also between machines', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-claims-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const here = { ...thisProcess(directory), local: false }
  const claim = (self: typeof here) => claimDirectory(directory, self, async () => {})
  const { release } = await claim(here)
  for (const rival of [here, { ...here, host: 'other', boot: 'other' }])
    await assert.rejects(claim(rival), { code: 'lock_file_exists' })
  release()
  ;(await claim(here)).release()
  assert.deepEqual(readdirSync(directory), [])
})

test('two mounts of one directory admit one holder', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'lattice-mounts-'))
  const [real, mounted] = ['real', 'mounted'].map((name) => join(root, name))
  for (const path of [real, mounted]) mkdirSync(path)
  t.after(() => {
    spawnSync('umount', [mounted])
    rmSync(root, { recursive: true })
  })
  if (spawnSync('bindfs', [real, mounted]).status !== 0) return t.skip('bindfs: it is not installed, or cannot mount')
  for (const [first, second] of [
    [real, mounted],
    [mounted, real],
  ]) {
    const lock = await lockDirectory(first)
    for (const rival of [second, first]) await assert.rejects(lockDirectory(rival), { code: 'lock_file_exists' })
    await lock.release()
  }
})
