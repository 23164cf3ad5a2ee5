import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import type { TableMeta } from '../sstable/table-meta.ts'
import { type Pick, pickCompaction } from './pick.ts'
import { pickNewRun, pickSizeTiered } from './pick-size-tiered.ts'

const rules = { level0Tables: 3, baseBytes: 1000, garbageShare: 0.25 }

/** `a-f 400` is a table of 400 bytes over [a, f); `!50` makes half of it collectable from timestamp 50 on, as
 * superseded versions, and `?50` as tombstones. */
function levelsOf(text: string): TableMeta[][] {
  let number = 100
  const levels = text.split('|').map((level) =>
    level
      .trim()
      .split(/ +(?=[a-z]-)/)
      .filter((table) => table !== '')
      .map((table): TableMeta => {
        const [, start, end, bytes, kind, collectable] = /^([a-z])-([a-z]) ([0-9]+)(?: ([!?])([0-9]+))?$/.exec(table)!
        number--
        return {
          number,
          age: number,
          bytes: Number(bytes),
          entries: 10,
          deletions: kind === '?' ? 5 : 0,
          superseded: kind === '!' ? 5 : 0,
          oldest: 1,
          newest: 99,
          collectable: collectable ? Number(collectable) : Number.MAX_SAFE_INTEGER,
          start: Buffer.from(start),
          end: Buffer.from(end),
        }
      }),
  )
  while (levels.length < 7) levels.push([])
  return levels
}

function show(pick: Pick | undefined): string {
  if (pick === undefined) return 'nothing'
  const names = (tables: readonly TableMeta[]) =>
    tables.map((table) => `${Buffer.from(table.start)}-${Buffer.from(table.end)}`).join(' ')
  const verb = pick.move ? 'move' : 'merge'
  const lower = pick.lower.length > 0 ? ` with ${names(pick.lower)}` : ''
  const runs = [pick.upper, ...(pick.middle ?? []).map(({ tables }) => tables)]
  return `${verb} ${pick.level}→${pick.outputLevel}: ${runs.map(names).join(' | ')}${lower}`
}

const script: [what: string, levels: string, collected: number, expected: string][] = [
  ['an overgrown level 1 goes before level 0', 'a-z 1 a-z 1 a-z 1 | a-z 3000', 0, 'move 1→2: a-z'],
  ['an empty store', '', 0, 'nothing'],
  ['few tables in level 0', 'a-c 10 a-c 10', 0, 'nothing'],
  ['level 0 over nothing: the oldest moves', 'a-c 10 b-d 10 c-z 10', 0, 'move 0→1: c-z'],
  ['level 0 over level 1', 'a-c 10 b-d 10 c-f 10 | a-b 99 b-e 99 f-g 99', 0, 'merge 0→1: a-c b-d c-f with a-b b-e'],
  [
    'a level above its limit: the cheapest table',
    '| a-f 600 f-m 600 | a-c 500 c-e 500 g-h 90',
    0,
    'merge 1→2: f-m with g-h',
  ],
  ['nothing beneath it: it moves', '| a-f 600 f-m 600 | a-e 500', 0, 'move 1→2: f-m'],
  ['level 0 before deeper levels', 'a-b 1 a-b 1 a-b 1 | a-z 900 | a-z 50000', 0, 'merge 0→1: a-b a-b a-b with a-z'],
  ['garbage that is not old enough', '| a-f 10 !50', 49, 'nothing'],
  ['garbage with nothing beneath: in place', '| a-f 10 !50', 50, 'merge 1→1: a-f'],
  ['garbage above something: downwards', '| a-f 10 !50 | | b-c 10', 50, 'merge 1→2: a-f'],
  ['garbage in level 0: all of it', 'a-f 10 !50 c-d 10', 50, 'move 0→1: c-d'],
]

for (const [what, levels, collected, expected] of script) {
  test(`compaction picks: ${what}`, () => {
    assert.equal(show(pickCompaction(levelsOf(levels), collected, rules)), expected)
  })
}

const flushes = 'a-c 9 a-c 9 a-c 9'
const sizeTiered: typeof script = [
  ['an empty store', '', 0, 'nothing'],
  ['few flushes', 'a-c 10 a-c 10', 0, 'nothing'],
  ['flushes become a run above the others', `${flushes} |||||| a-z 900`, 0, 'merge 0→5: a-c a-c a-c'],
  ['disjoint flushes move', 'e-f 9 c-d 9 a-b 9', 0, 'move 0→6: e-f c-d a-b'],
  ['a leveled layout moves down, oldest first', '| a-z 10 | a-m 50 m-z 50', 0, 'move 2→6: a-m m-z'],
  ['two similar runs wait', '|||| a-x 10 | a-y 10 | a-z 900', 0, 'nothing'],
  ['three similar runs', '||| a-w 10 | a-x 20 | a-y 15 | a-z 900', 0, 'merge 3→5: a-w | a-x with a-y'],
  ['dissimilar runs wait', '||| a-w 10 | a-x 21 | a-y 50 | a-z 900', 0, 'nothing'],
  ['newer runs as large as the oldest', '|||| a-x 10 | a-y 90 | a-z 100', 0, 'merge 4→6: a-x | a-y with a-z'],
  ['the oldest run keeps tables outside the merge', '||||| a-c 90 | a-d 40 d-z 40', 0, 'merge 5→6: a-c with a-d'],
  [
    'no free level: the closest pair',
    `${flushes} | a-u 100 | a-v 400 | a-w 500 | a-x 2000 | a-y 8000 | a-z 90000`,
    0,
    'merge 2→3: a-v with a-w',
  ],
  ['garbage that is not old enough', '|||||| a-f 10 !50', 49, 'nothing'],
  ['superseded versions: in place', '||||| a-f 10 !50 | a-z 900', 50, 'merge 5→5: a-f'],
  ['tombstones: down to the data that they hide', '|||| a-f 10 ?50 | x-z 90 | a-z 900', 50, 'merge 4→6: a-f with a-z'],
  ['tombstones that hide nothing: in place', '||||| a-f 10 ?50 | x-z 900', 50, 'merge 5→5: a-f'],
  ['garbage in level 0', 'a-f 10 !50 c-d 10', 50, 'merge 0→6: a-f c-d'],
]

for (const [what, levels, collected, expected] of sizeTiered) {
  test(`size-tiered compaction picks: ${what}`, () => {
    assert.equal(show(pickSizeTiered(levelsOf(levels), collected, rules)), expected)
  })
}

test('level 0 drains into the levels above a running merge', () => {
  const levels = levelsOf(`${flushes} | a-u 100 | a-v 400 | a-w 500`)
  assert.equal(show(pickNewRun(levels.slice(0, 2))), 'merge 0→1: a-c a-c a-c with a-u')
})
