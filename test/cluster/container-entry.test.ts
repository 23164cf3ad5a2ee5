/** The containers' start script decides between founding a cluster and joining one. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const script = resolve(import.meta.dirname, '../../deploy/docker/lattice-member')

test('only the first seed founds a cluster, and only while no other seed listens', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-entry-'))
  t.after(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'lattice'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 })
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server.unref(), 'listening')
  const [first, second] = ['first:7400', `127.0.0.1:${(server.address() as AddressInfo).port}`]
  const joins = async (self: string) => {
    const env = {
      PATH: `${directory}:${process.env.PATH}`,
      LATTICE_ADVERTISE: self,
      LATTICE_SEEDS: `${first},${second}`,
    }
    return (await promisify(execFile)(script, [], { env })).stdout.includes(`--join ${first},${second}`)
  }
  assert.equal(await joins(first), true)
  await once(server.close(), 'close')
  assert.equal(await joins(first), false)
  assert.equal(await joins(second), true)
})
