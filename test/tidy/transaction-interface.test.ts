/** SQL sees a small transaction interface, and only the code that drives a transaction sees its life cycle. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const source = join(import.meta.dirname, '../../src')
const read = (file) => readFileSync(join(source, file), 'utf8')

test('Transaction has at most 30 members', () => {
  const [body] = /^export interface Transaction \{$.*?^\}/ms.exec(read('transaction/transaction.ts'))
  const members = body.match(/^ {2}\w.*/gm)
  assert.ok(members.length <= 30, members.join('\n'))
})

test('the binder, planner and executor never take a transaction that they could end', () => {
  const files = globSync('sql/{bind,plan,execute}/**/*.ts', { cwd: source, exclude: ['**/*.test.ts'] })
  const owners = files.filter((file) => /: (Owned|Cluster)Transaction\b|block\.open\(|BatchedAccess/.test(read(file)))
  // A participant takes part in the commit.
  assert.deepEqual(owners, [join('sql/execute/participant.ts')])
})
