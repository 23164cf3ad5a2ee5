import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fingerprint, redactStatement } from './statement-masking.ts'

test('a fingerprint keeps names and parameters, and no constant or comment', () => {
  for (const [text, expected] of [
    [
      'select t1.a2, $1, 1.5e3 from "it\'s 5" where b in (1, 2,3) -- it\'s\n;',
      'select t1.a2, $1, ? from "it\'s 5" where b in (?, ...)',
    ],
    ["select 'a''b' || E'c\\'d' || $q$e$$f$q$ || $$g$$, date'x'", 'select ? || ? || ? || ?, date?'],
    ["select /* a /* it's */ nested */ 'secret'", 'select'],
    ["where a like 'x' escape '\\' and b = 1", 'where a like ? escape ? and b = ?'],
    [`select '${'s'.repeat(5000)}'`, 'select ?'],
  ])
    assert.equal(fingerprint(text), expected)
})

test('strings are hidden only if the statement may hold a credential', () => {
  assert.equal(redactStatement("select 'Ada'"), "select 'Ada'")
  assert.equal(redactStatement("alter role a PASSWORD 'x'\n'y'"), "alter role a PASSWORD '<redacted>'\n'<redacted>'")
  assert.doesNotMatch(redactStatement("alter role a password 'x\\'hunter2'"), /hunter2/)
})
