/** The locks of macOS and Windows, on a model of their exclusive opens. */
import assert from 'node:assert/strict'
import fs from 'node:fs'
import type { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import {
  announcedPipe,
  exclusiveLock,
  flockDirectory,
  lockOnWindows,
  pipeOf,
  withoutSharing,
} from './platform-locks.ts'

/** A file that is open with the flag fails other opens with the code. Clearing `held` ends their process. */
function exclusiveOpens(t: TestContext, flag: number, code: string) {
  const directory = fs.mkdtempSync(join(tmpdir(), 'lattice-locks-'))
  t.after(() => fs.rmSync(directory, { recursive: true }))
  const { openSync, closeSync } = fs
  const held = new Map<number, string>()
  t.mock.method(fs, 'openSync', (path: string, flags: number | string) => {
    if ([...held.values()].includes(path)) throw Object.assign(new Error(code), { code })
    const isExclusive = typeof flags === 'number' && (flags & flag) !== 0
    const fd = openSync(path, isExclusive ? flags & ~flag : flags)
    if (isExclusive) held.set(fd, path)
    return fd
  })
  t.mock.method(fs, 'closeSync', (fd: number) => [held.delete(fd), closeSync(fd)])
  return { directory, held }
}

test('a flock excludes a rival without asking the socket', (t) => {
  const { directory } = exclusiveOpens(t, exclusiveLock, 'EAGAIN')
  const release = flockDirectory(directory)!
  assert.equal(flockDirectory(directory), undefined)
  release()
  flockDirectory(directory)!()
})

test("only a living holder's pipe is trusted, and its name is new each time", async (t) => {
  const { directory, held } = exclusiveOpens(t, withoutSharing, 'EBUSY')
  const pipes: string[] = []
  const listen = ({ path }: { path: string }, done: () => void) => [pipes.push(path), done()]
  const server = { once() {}, off() {}, listen } as unknown as Server
  await lockOnWindows(server, directory)
  const first = announcedPipe(directory)
  assert.equal(await lockOnWindows(server, directory), undefined)
  assert.deepEqual(pipes, [pipeOf(announcedPipe(directory, first))])
  held.clear()
  assert.throws(() => announcedPipe(directory), { code: 'ECONNREFUSED' })
  const release = await lockOnWindows(server, directory)
  assert.throws(() => announcedPipe(directory, first), { code: 'ECONNREFUSED' })
  assert.notEqual(announcedPipe(directory), first)
  release!()
})
