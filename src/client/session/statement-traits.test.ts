import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changesSettings, customSettingNames, endsBlock, ordersLaterCalls } from './statement-traits.ts'

function check(pattern: RegExp, matching: readonly string[], other: readonly string[]): void {
  for (const text of matching) assert.match(text, pattern)
  for (const text of other) assert.doesNotMatch(text, pattern)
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
