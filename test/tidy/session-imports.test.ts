/** Only the code that creates sessions imports the class. Other code takes an interface of sql/session/contexts.ts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isTest, read, sources } from './rules.ts'
import { fileImports } from './structure.ts'

const session = 'src/sql/session/session.ts'
const creators = ['src/sql/session/database/database.ts', 'src/sql/session/database/internal-sessions.ts']

function importsSession(file: string, text: string): boolean {
  return text.includes('session.ts') && fileImports(file, text).some(([, to]) => to === session)
}

test('only the code that creates sessions imports the Session class', () => {
  const importers = sources().filter((file) => !isTest(file) && importsSession(file, read(file)))
  assert.deepEqual(importers, creators, 'take the narrowest interface of src/sql/session/contexts.ts instead')
})

test('a planted import of the Session class is found', () => {
  for (const text of [
    "import { Session } from '../session/session.ts'",
    "import type { Session } from '../session/session.ts'",
    "type S = import('../session/session.ts').Session",
    "export * from '../session/session.ts'",
  ])
    assert.ok(importsSession('src/sql/commands/planted.ts', text), text)
  assert.ok(!importsSession('src/sql/commands/planted.ts', "import type { Terms } from '../execute/session.ts'"))
})
