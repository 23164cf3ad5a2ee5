/**
 * The differential fuzzer as a suite. A subject is `SEED:FROM-TO` for a range of cases of every kind, or `SEED:FROM-TO:KIND`.
 * PostgreSQL runs each case once for all configurations.
 */
import pg from 'pg'
import { difference } from '../sql/differential/compare.ts'
import { type Answer, postgres, session } from '../sql/differential/databases.ts'
import { Exemptions } from '../sql/differential/explained.ts'
import { vocabulary } from '../sql/differential/expressions.ts'
import { broken, caseOf, kinds, setupOf } from '../sql/differential/runner.ts'
import { withKnobs } from './configurations.ts'
import { connected, servers } from './servers.ts'
import { compareWithFreshPlans, type Suite } from './suites.ts'

interface Generated {
  readonly setup: readonly string[]
  readonly cases: readonly { readonly subject: string; readonly sql: string; readonly expected: Answer }[]
}

const generated = new Map<string, Generated>()

async function generate(subject: string): Promise<Generated> {
  if (generated.has(subject)) return generated.get(subject)!
  const [seed, from, to] = subject.split(/[:-]/).map(Number)
  const setup = [...session, ...setupOf(seed)]
  const open = async () => {
    const side = await postgres()
    for (const sql of setup) await side.ask(sql)
    return side
  }
  let oracle = await open()
  const words = await vocabulary(oracle)
  const cases: Generated['cases'][number][] = []
  for (const kind of subject.split(':')[2]?.split(',') ?? Object.keys(kinds)) {
    for (let number = from; number <= to; number++) {
      const sql = caseOf(seed, kind, number, words)
      const expected = await oracle.ask(sql)
      if (broken(expected)) oracle = await open()
      else cases.push({ subject: `${seed}:${number}-${number}:${kind}`, sql, expected })
    }
  }
  await oracle.close()
  generated.set(subject, { setup, cases })
  return { setup, cases }
}

async function ask(client: pg.Client, sql: string): Promise<Answer> {
  try {
    const results = [await client.query({ text: sql, rowMode: 'array' })].flat()
    const last = results.findLast(({ fields }) => fields.length > 0)
    return { types: last?.fields.map((field) => field.dataTypeID) ?? [], rows: last?.rows ?? [] }
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error
    if (sql.startsWith('begin')) await client.query('rollback')
    return { types: [], rows: [], error: { code: error.code!, message: error.message } }
  }
}

export const fuzzer: Suite = async (server, values, subject) => {
  const { setup, cases } = await generate(subject)
  const exemptions = new Exemptions()
  const found: string[] = []
  const run = (config: pg.ClientConfig, between?: () => Promise<void>) =>
    connected(config, async (client) => {
      for (const sql of setup) await client.query(sql).then(between)
      // The cases then read SSTables, whose blocks the knobs shape.
      await client.query('checkpoint')
      for (const one of cases) {
        const why = difference(one.sql, await ask(client, one.sql), one.expected, exemptions)
        if (why !== undefined) found.push(`${one.subject}: ${why}\n${one.sql}`)
      }
    })
  await withKnobs(values, () => servers[server](run))
  return [...found, ...exemptions.usage(cases.length).flatMap(({ exceeded, text }) => (exceeded ? text : []))]
}

export const cachedFuzzer: Suite = async (server, values, subject) => {
  const { setup, cases } = await generate(subject)
  return compareWithFreshPlans(
    server,
    values,
    cases.map(({ sql }) => sql),
    setup,
  )
}
