/** Bugs of relayed sessions. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const sessions = guardedBy('test/sim/relay/sessions.test.ts')
const outages = guardedBy('test/sim/relay/outages.test.ts')
const edit = (file: string, find: string, replace: string): Edit => ({ file: `node/relay/${file}`, find, replace })

export const relayPlants: readonly Plant[] = [
  {
    name: 'relay-never-asks',
    breaks: 'A gateway takes every lost commit for one that did not happen.',
    edits: [edit('gateway-state.ts', 'await session.service(CommitRecords).resolve(token)', '[][0]')],
    guards: /^(applied-twice|failed-write-visible): relays/,
    wishes: { nodes: 3, workloads: ['relays'], faults: ['kill'], clients: 4 },
    seconds: 10,
  },
  outages(
    'relay-repeats-commit',
    'A gateway repeats a request that has committed at the borrowed session.',
    /exactly once/,
    edit('gateway-state.ts', 'if (record === undefined) return undefined', 'if (record !== null) return undefined'),
  ),
  outages(
    'relay-keeps-first-token',
    'A gateway asks for the outcome of an earlier commit.',
    /earlier commit/,
    edit('gateway-state.ts', 'report.token ?? this.token', "this.token || (report.token ?? '')"),
  ),
  outages(
    'relay-continues-lost-block',
    'After a failed replay, the rest of the block commits by itself.',
    /cannot be repeated/,
    edit('takeover.ts', 'if (!staysInBlock) return', 'if (session !== undefined) return'),
  ),
  sessions(
    'relay-borrows-as-superuser',
    'A borrowed session belongs to another role than the authenticated one.',
    /responds the same/,
    edit('borrowed-session.ts', 'addSession(processId, databaseOid, role,', 'addSession(processId, databaseOid, 10,'),
  ),
  sessions(
    'relay-forgets-role',
    'A session that moves after a rename of its role gets the privileges of its login role.',
    /its privileges/,
    edit('session-state.ts', 'if (roles !== undefined)', 'if (roles === null)'),
  ),
  sessions(
    'relay-drops-advisory-lock',
    'A session returns and silently loses its advisory lock.',
    /begins in a relayed block/,
    edit('borrowed-session.ts', 'pinnedToNode(session) ??', 'null ??'),
  ),
  sessions(
    'relay-unbounded-output',
    'A gateway buffers a whole result for a client that does not read.',
    /does not read/,
    edit('relayed-session.ts', 'this.#stream?.pause()', ''),
  ),
]
