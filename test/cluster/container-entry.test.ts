/** The containers' start script leaves the choice between founding and joining to the node. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'

const script = resolve(import.meta.dirname, '../../deploy/docker/lattice-member')

test('every member gets all seeds, unless it is the only one', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-entry-'))
  t.after(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'lattice'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 })
  const flags = (self: string, seeds: string) => {
    const env = { PATH: `${directory}:${process.env.PATH}`, LATTICE_ADVERTISE: self, LATTICE_SEEDS: seeds }
    return execFileSync(script, [], { env, encoding: 'utf8' })
  }
  for (const self of ['a:7400', 'b:7400']) assert.match(flags(self, 'a:7400,b:7400'), /--join a:7400,b:7400/)
  assert.doesNotMatch(flags('a:7400', 'a:7400'), /--join/)
})
