/**
 * Equivalent forms of a selective query return its rows, and examine at most ten times as many rows as it does, or as
 * PostgreSQL does for the same form. FORMS=n sets their number, and SEED=n the first one.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../scale.ts'
import { lattice, postgres, type Side } from '../differential/databases.ts'
import { formOf, schema, session } from './generator.ts'

const first = Number(process.env.SEED ?? 1)
const count = Number(process.env.FORMS ?? scaled(250, 5000))
const maxRatio = 10

async function ask(side: Side, sql: string) {
  const { rows, error } = await side.ask(sql)
  assert.equal(error, undefined, `${error?.message}\n${sql}`)
  return rows
}

/** Runs a form with its parameters. */
async function execute(side: Side, text: string, prefix = '') {
  await ask(side, `deallocate all; prepare form(bool, bool, int) as ${text}`)
  return ask(side, `${prefix} execute form(true, false, null)`)
}

/** Counts the rows that the scans of tables and functions read. A scan that finds none counts as one. */
async function examined(side: Side, text: string): Promise<number> {
  const [[report]] = await execute(side, text, 'explain (analyze, timing off, format json)')
  const of = (node): number => {
    const isScan = node['Relation Name'] !== undefined || node['Node Type'] === 'Function Scan'
    const own = Math.max(1, node['Actual Rows'] + (node['Rows Removed by Filter'] ?? 0)) * node['Actual Loops']
    return (node.Plans ?? []).reduce((sum, input) => sum + of(input), isScan ? own : 0)
  }
  return of(JSON.parse(report!)[0].Plan)
}

test(`${count} equivalent forms`, async (t) => {
  const [ours, theirs] = await Promise.all([lattice(), postgres()])
  t.after(() => Promise.all([ours.close(), theirs.close()]))
  for (const side of [ours, theirs]) await ask(side, `${schema}; ${session}`)
  const failures: string[] = []
  let aboveThree = 0
  for (let seed = first; seed < first + count; seed++) {
    const { setup, plain, text } = formOf(seed)
    const create = (side: Side) => ask(side, `reset role; ${setup.join('; ')}; ${session}`)
    try {
      await create(ours)
      assert.deepEqual(await execute(ours, text), await ask(ours, plain))
      const [work, plainWork] = [await examined(ours, text), await examined(ours, plain)]
      if (work <= 3 * plainWork) continue
      await create(theirs)
      const limit = Math.max(plainWork, await examined(theirs, text))
      if (work > 3 * limit) aboveThree++
      assert.ok(work <= maxRatio * limit, `examined ${work} rows, against ${limit}`)
    } catch (error) {
      failures.push(`SEED=${seed} FORMS=1: ${(error as Error).message}\n${[...setup, text].join(';\n')}`)
    }
  }
  t.diagnostic(`${aboveThree} forms examined over three times as many rows`)
  // The shortest forms show a cause best.
  const shortest = failures.toSorted((a, b) => a.length - b.length).slice(0, 20)
  assert.ok(failures.length === 0, `${failures.length} forms differ:\n\n${shortest.join('\n\n')}`)
})
