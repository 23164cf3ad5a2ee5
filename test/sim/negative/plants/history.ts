/** Planted bugs in the identities of histories. Ordinary tests guard these. */
import type { Plant } from '../plant.ts'

function bug(name: string, breaks: string, file: string, find: string, replace: string, guards: RegExp): Plant {
  return { name, breaks, edits: [{ file, find, replace }], wishes: {}, test: 'test/recovery/history.test.ts', guards }
}

export const historyPlants: readonly Plant[] = [
  bug(
    'mark-without-position',
    'A backup continues a run that went on after the copy.',
    'backup/history.ts',
    '?? 0) >= position',
    '?? 0) > 0',
    /back to a live copy/,
  ),
  bug(
    'archive-continues-other-history',
    'An archive mixes two histories.',
    'backup/history.ts',
    '=== false)',
    '=== null)',
    /an archive refuses/,
  ),
  bug(
    'downtime-not-recorded',
    'A change feed resumes from an abandoned position.',
    'node/store/store.ts',
    'if (store.visible > 0)',
    'if (false)',
    /abandoned history/,
  ),
  bug(
    'peer-run-forgotten',
    'A restarted peer accepts an old copy of a node.',
    'node/identity/peer-history.ts',
    'return history\n',
    'return { ...history, seen: {} }\n',
    /old stopped copy/,
  ),
  bug(
    'peer-position-ignored',
    'A peer accepts a copy that was taken while the node ran.',
    'cluster/node-history.ts',
    'same[2] >= position',
    'true',
    /old live copy/,
  ),
  bug(
    'silent-seed-has-no-cluster',
    'The first seed founds a cluster while the others are down.',
    'node/identity/founding.ts',
    'message !== unjoined || !isFirst',
    '!isFirst',
    /first of the seeds/,
  ),
  bug(
    'fence-stops-one-node',
    'A promotion stops only the node that writes the archive.',
    'node/identity/fencing.ts',
    'await cluster?.broadcast(',
    'void (',
    /stops every node/,
  ),
]
