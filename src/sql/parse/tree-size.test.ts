import assert from 'node:assert/strict'
import { test } from 'node:test'
import { statementBytes } from './tree-size.ts'

const terms = '1+1,'.repeat(1000)

test('terms count much more than the same characters in a string or a comment', () => {
  const bare = statementBytes(`select ${terms}`)
  for (const quoted of [
    `'${terms}'`,
    `E'\\'${terms}'`,
    `"${terms}"`,
    `$a$ $$ ${terms}$a$`,
    `/*${terms}*/`,
    `--${terms}\n`,
  ]) {
    assert.ok(statementBytes(`select ${quoted}`) < bare / 20, quoted.slice(0, 9))
    assert.ok(statementBytes(`select ${quoted} ${terms}`) > bare, quoted.slice(0, 9))
  }
})

test('counting stops above the limit', () => {
  assert.ok(statementBytes(terms, 50_000) > 50_000)
  assert.ok(statementBytes(terms, 50_000) < 60_000)
})
