/** Source files have no explicit `any`, except those in untyped-files.txt, which are older than this rule. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import ts from 'typescript-6'
import { isTest, read, sources } from './rules.ts'

function hasExplicitAny(text: string): boolean {
  const visit = (node: ts.Node): boolean =>
    node.kind === ts.SyntaxKind.AnyKeyword || (node.forEachChild(visit) ?? false)
  return /\bany\b/.test(text) && visit(ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest))
}

test('only the listed files have an explicit any', () => {
  const listed = read('test/tidy/untyped-files.txt').trim().split('\n')
  const found = sources().filter((file) => !isTest(file) && hasExplicitAny(read(file)))
  assert.deepEqual(found, listed, 'Give a new file real types. Remove a file that has been typed from the list.')
})

test('a planted any is found, and the word alone is not', () => {
  for (const text of ['let a: any', 'f(a as any)', 'type A = Map<string, any[]>']) assert.ok(hasExplicitAny(text), text)
  assert.equal(hasExplicitAny("// any\nconst any = { any: 'any' }"), false)
})
