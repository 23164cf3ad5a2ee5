/**
 * Planted bugs have their places: a change of the source that moves one says so at once. Whether they are found takes
 * minutes: `npm run sim:negative`.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { resolve } from 'node:path'
import { test } from 'node:test'
import { filesOf, groupNames } from '../../runner/groups.ts'
import { describeFailure, expectationOf, isExpected, readExpectations } from './expected-failures.ts'
import { replaceOnce } from './plant.ts'
import { plants } from './plants/index.ts'

const source = resolve(import.meta.dirname, '../../../src')

test('every planted bug has its place', () => {
  for (const { name, edits } of plants) {
    for (const { file, find, replace } of edits) {
      const text = readFileSync(`${source}/${file}`, 'utf8')
      assert.notEqual(replaceOnce(text, find, replace, `${name}: ${file}`), text, `${name} changes nothing`)
    }
  }
})

test('every file still parses with its planted bug', () => {
  for (const { name, edits } of plants) {
    const texts = new Map<string, string>()
    for (const { file, find, replace } of edits) {
      const text = texts.get(file) ?? readFileSync(`${source}/${file}`, 'utf8')
      texts.set(file, replaceOnce(text, find, replace, `${name}: ${file}`))
    }
    for (const [file, text] of texts) assert.doesNotThrow(() => stripTypeScriptTypes(text), `${name}: ${file}`)
  }
})

test('names are unique', () => {
  assert.equal(new Set(plants.map(({ name }) => name)).size, plants.length)
})

test('a group runs every directed test without its bug', () => {
  const grouped = new Set(groupNames.flatMap((group) => filesOf(resolve(source, '..'), group)))
  for (const { name, test } of plants) assert.ok(test === undefined || grouped.has(test), name)
})

test('a place that is gone, or not the only one, is refused', () => {
  assert.throws(() => replaceOnce('a b', 'c', 'd', 'here'), /0 times/)
  assert.throws(() => replaceOnce('a a', 'a', 'd', 'here'), /2 times/)
  assert.equal(replaceOnce('a b', 'b', 'c', 'here'), 'a c')
})

test('the plants and the expected failures match: `sim:negative -- --record` adds the missing ones', () => {
  const directed = new Set(plants.filter(({ test }) => test !== undefined).map(({ name }) => name))
  assert.deepEqual([...directed.symmetricDifference(readExpectations())], [])
})

test('another assertion, a timeout and a broken edit are not the expected failure', async () => {
  const failureOf = (body: () => unknown) => Promise.try(body).then(String, describeFailure)
  const balance = (found: number) => failureOf(() => assert.equal(found, 100))
  const expectation = expectationOf(await balance(99))
  assert.ok(isExpected(await balance(98), expectation))
  assert.ok(!isExpected(await failureOf(() => assert.equal(99, 100)), expectation))
  const broken = describeFailure(new TypeError('lock is not a function'))
  for (const failure of [broken, describeFailure('test timed out after 100ms')])
    assert.ok(!isExpected(failure, expectation))
  assert.equal(expectationOf(broken), undefined)
})
