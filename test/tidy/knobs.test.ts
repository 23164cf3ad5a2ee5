import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs, probesByLayer } from '../../src/base/index.ts'
import { bareThresholds, readsWhileLoading, unusedKnobs, unusedProbes } from './knobs.ts'
import { isTest, read, show, sources } from './rules.ts'

const files = sources().filter((file) => !isTest(file) && !file.startsWith('src/base/knobs/'))

test('every knob is declared once and read, and every probe is placed', () => {
  const source = files.map(read).join('\n')
  const declared = sources('src/base/knobs').flatMap(
    (file) => read(file).match(/\w+(?=: (threshold|fastPath)\()/g) ?? [],
  )
  assert.deepEqual(
    declared.filter((name, i) => declared.indexOf(name) < i),
    [],
  )
  assert.deepEqual(unusedKnobs(Object.keys(knobs), source), [])
  assert.deepEqual(unusedProbes(Object.values(probesByLayer).flat(), source), [])
  assert.equal(show(files.flatMap((file) => readsWhileLoading(file, read(file)))), '')
})

test('a new threshold is a knob, or says why it is none', () => {
  const lines = read('test/tidy/bare-constants.txt')
    .split('\n')
    .map((line) => line.split(' '))
  const known = new Map(lines.map(([folder, ...names]) => [folder, names]))
  const found = files
    .flatMap((file) => bareThresholds(file, read(file)))
    .filter(({ file, what }) => !known.get(file.replace(/\/[^/]+$/, ''))?.includes(what))
  const remedy = 'Move it to src/base/knobs, or begin its one-line comment with Limit:, Format:, Estimate: or Deadline:'
  assert.equal(found.length, 0, `\n${show(found)}\n${remedy}`)
})

test('a planted violation of each knob rule is found', () => {
  assert.deepEqual(unusedKnobs(['a', 'ab', 'c'], 'knobs.ab; const { c } = knobs'), ['a'])
  assert.deepEqual(unusedProbes(['a', 'b'], "log('a')\nprobe('b')"), ['a'])
  assert.equal(readsWhileLoading('src/sql/x.ts', 'const a = 2 * knobs.b\nconst c = () => knobs.b').length, 1)
  const text =
    '/** A batch. */\nconst batchRows = 16\n/** Limit: as PostgreSQL. */\nconst maxColumns = 1600\nconst tab = 9'
  assert.deepEqual(
    bareThresholds('src/sql/x.ts', text).map(({ what }) => what),
    ['batchRows'],
  )
})
