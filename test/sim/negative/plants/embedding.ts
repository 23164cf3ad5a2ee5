/** Planted bugs of a database inside an application. */
import type { Plant } from '../plant.ts'
import { plantOf } from './repair.ts'

const ofGuest = plantOf('test/clients/guest.test.ts')
const ofShared = plantOf('test/clients/shared.test.ts')

export const embeddingPlants: readonly Plant[] = [
  ofGuest(
    'commit-to-unlinked-log',
    'a commit to a deleted directory is acknowledged',
    /directory or log is gone/,
    'io/node/disk/node-file.ts',
    'durable.then(verify)',
    'durable',
  ),
  ofGuest(
    'failure-keeps-lock',
    'a failed database keeps its files and its lock',
    /a failed write/,
    'io/node/node-io.ts',
    'disk.releaseAll()',
    '{}',
  ),
  ofGuest(
    'rename-onto-open-file',
    'key rotation replaces a file that is open',
    /key rotation/,
    'io/node/disk/node-disk.ts',
    'await file.detach()',
    'continue',
  ),
  ofShared(
    'two-directory-owners',
    'a process takes the lock of a living owner',
    /four processes/,
    'io/node/unix-socket.ts',
    'done(true)',
    'done(false)',
  ),
  {
    name: 'clocks-of-a-thread-disagree',
    breaks: 'Each database counts the microseconds of a millisecond from its own first reading.',
    edits: [
      {
        file: 'io/node/node-clock.ts',
        find: 'implements Clock {',
        replace: 'implements Clock { constructor() { tick.millis = 0; tick.since = Number.NEGATIVE_INFINITY }',
      },
    ],
    wishes: {},
    test: 'src/io/node/node-io.test.ts',
    guards: /another clock/,
  },
]
