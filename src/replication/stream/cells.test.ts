import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Cell, latestCells, mergeCells, rowOfCells } from './cells.ts'
import { absentRow, type Version } from './row-state.ts'

function version(origin: number, timestamp: number, note: Cell): Version {
  return { origin, timestamp, minRank: 0, deleted: false, restored: false, row: rowOfCells(new Map([['note', note]])) }
}

const merge = (siblings: readonly Version[], ...others: Version[]): readonly Version[] =>
  mergeCells({ ...absentRow, siblings }, [...siblings, ...others]).siblings
const dropped: Cell = { source: 'unset', since: 0 }
const written = version(2, 20, { text: 'new', at: 0 })

test('a version that came through a peer without the column regains its cell from its writer', () => {
  const relayed = merge([version(2, 20, dropped), version(3, 30, { text: 'old', at: 10 })])
  assert.equal(latestCells(merge(relayed, written)).get('note')?.text, 'new')
})

test('a cell that a later version takes over keeps the rank of its change', () => {
  const later = merge([version(1, 30, dropped)], version(3, 10, { text: 'old', at: 0 }))
  assert.equal(latestCells([written, ...later]).get('note')?.text, 'new')
})
