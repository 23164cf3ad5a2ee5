import assert from 'node:assert/strict'
import { appendFileSync, copyFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { knobs } from '../../base/index.ts'
import { LogHistory } from './log-history.ts'

const lineOf = (n: number) => ({
  wallMicros: 1000 * n,
  level: 'info' as const,
  event: `${n}`,
  fields: { text: 'a\n'.repeat(300) },
})
const events = async (history: LogHistory, from = 0) =>
  (await history.read(from, async () => {})).map(({ event }) => event)

function scratch(t): string {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-log-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

test('the log survives a torn line, and stays within its bound', async (t) => {
  const directory = scratch(t)
  const first = new LogHistory()
  first.add(lineOf(1))
  first.store(directory, undefined)()
  appendFileSync(join(directory, 'SERVER-LOG'), '{"time":"19')
  const second = new LogHistory()
  t.after(second.store(directory, undefined))
  second.add(lineOf(2))
  assert.deepEqual(await events(second), ['1', '2'])
  for (let n = 3; n <= 6000; n++) second.add(lineOf(n))
  const sizes = readdirSync(directory).map((name) => statSync(join(directory, name)).size)
  assert.ok(sizes.length === 2 && sizes.every((size) => size <= knobs.serverLogFileBytes), `${sizes}`)
  const kept = await events(second)
  assert.ok(kept.length > 2000 && kept.every((event, i) => Number(event) === 6001 - kept.length + i))
  assert.deepEqual(await events(second, 5_999_000), ['5999', '6000'])
})

test('a line that the disk refuses stays in memory', async (t) => {
  const history = new LogHistory()
  t.after(history.store(join(scratch(t), 'missing'), undefined))
  history.add(lineOf(1))
  assert.deepEqual(await events(history), ['1'])
})

test('the SERVER-LOG file of version 1 is read', async (t) => {
  const directory = scratch(t)
  copyFileSync(
    join(import.meta.dirname, '../../../test/formats/fixtures/0.2.0/SERVER-LOG'),
    join(directory, 'SERVER-LOG'),
  )
  const history = new LogHistory()
  t.after(history.store(directory, undefined))
  assert.deepEqual(await events(history), ['ready', 'fatal'])
})
