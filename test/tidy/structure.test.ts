import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isTest, read, sources } from './rules.ts'
import { fileImports, folderCycles, modeImports } from './structure.ts'

const imports = sources()
  .filter((file) => !isTest(file))
  .flatMap((file) => fileImports(file, read(file)))

test('no import cycle joins two folders', () => {
  const cycles = folderCycles(imports)
  assert.equal(cycles.length, 0, `\n${cycles.join('\n')}`)
})

test('a planted cycle is found, type imports included', () => {
  for (const text of [
    "import type { Session } from '../session/session.ts'",
    "type S = import('../session/session.ts').Session",
    "export * from '../../database/index.ts'",
  ]) {
    const cycles = folderCycles([...imports, ...fileImports('src/sql/catalog/planted.ts', text)])
    assert.match(cycles.join(), /planted\.ts/, text)
  }
})

test('only the composition root imports a replication mode', () => {
  assert.deepEqual(modeImports(imports), [])
})

test('a planted import of a mode is found', () => {
  const planted = fileImports('src/node/planted.ts', "import { isLocalTable } from '../modes/local/local-table.ts'")
  assert.equal(modeImports(planted).length, 1)
})
