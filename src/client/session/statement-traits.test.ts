import assert from 'node:assert/strict'
import { test } from 'node:test'
import { outlineOf } from './statement-outline.ts'
import {
  changesSettings,
  createsSessionObject,
  customSettingNames,
  endsBlock,
  isPlain,
  ordersLaterCalls,
  type Trait,
} from './statement-traits.ts'

function check(trait: Trait, matching: readonly string[], other: readonly string[]): void {
  for (const text of matching) assert.ok(trait.test(text) && !isPlain(text), text)
  for (const text of other) assert.ok(!trait.test(text), text)
}

test('ordinary statements and transaction-local settings cost no read-back', () => {
  check(
    changesSettings,
    ['/* a */ SET ROLE x', 'select 1; -- b\n reset all', 'select set_config($1, $2, false)'],
    ['update t\nset a = 1', 'set local role x', 'set transaction read only', "select set_config('a.b', $1, true)"],
  )
  assert.deepEqual(customSettingNames(`set session "App".a = 1; select set_config('app.b', $1, $2)`, ['app.c', 1]), [
    'app.a',
    'app.b',
    'app.c',
  ])
})

test('a query is plain unless it takes a session lock or changes a setting', () => {
  check(createsSessionObject, ['SELECT PG_TRY_ADVISORY_LOCK(1)', 'select 1; prepare p as select'], ['select 1'])
  assert.ok(isPlain(' UPDATE t SET a = $1'))
})

test('only single statements hold later calls back', () => {
  check(ordersLaterCalls, ['BEGIN;', ' start transaction read only'], ['begin; select 1; commit', 'select 1'])
})

test('savepoints and CASE do not end a block', () => {
  check(endsBlock, ['begin; end', 'ROLLBACK WORK'], ['rollback work to s', 'select case when a then b end'])
})

test('literals that look like endless comments are searched to their end', () => {
  for (const literal of [';--a'.repeat(100_000), `;/*${'a'.repeat(30_000_000)}`]) {
    assert.equal(changesSettings.test(`select '${literal}'; set role x`), true)
  }
})

test('comments and quoted text neither hide a statement nor make one', () => {
  check(
    endsBlock,
    [
      `/* a /* b */ ${'c'.repeat(200_000)} */ commit`,
      "select e'\\'', date'\\', a$b$; end",
      "select e'a''\\'', \"'\"; -- '\nabort",
    ],
    [
      "select '; commit'",
      'do $x$ begin null; end $x$',
      'select 1 -- ; commit',
      '/* /* */ ; commit */ select',
      "select e'\\'; end'",
    ],
  )
})

test('a script of commented-out statements is read once', (t) => {
  const line = "-- insert into city values (17, 'Utrecht');\n"
  const searches = t.mock.method(RegExp.prototype, 'exec')
  const outline = outlineOf(`${line.repeat(4000)}select 1`)
  const count = searches.mock.callCount()
  searches.mock.restore()
  assert.equal(outline.trim(), 'select 1')
  assert.ok(count < 4010, `${count}`)
})
