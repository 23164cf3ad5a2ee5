/** The suites that run under each knob configuration. Each returns a description of every difference that it finds. */
import { readFileSync } from 'node:fs'
import type pg from 'pg'
import type { Knobs } from '../../src/base/index.ts'
import { answersTo } from '../sql/scripts/run-script.ts'
import { measuresTime } from '../sql/scripts/through-gateway.ts'
import { PreparedRuns } from './cached-plans.ts'
import { configuration, defaultKnobs, withKnobs } from './configurations.ts'
import { connected, type Server, servers, tableContents } from './servers.ts'

/** @param subject the name of a script, or the fuzzer's cases (fuzzer.ts) */
export type Suite = (server: Server, values: Knobs, subject: string) => Promise<string[]>

const paragraphsOf = (file: string): string[] =>
  readFileSync(new URL(`../sql/scripts/${file}`, import.meta.url), 'utf8')
    .slice(0, -1)
    .split('\n\n')

function differences(actual: readonly string[], expected: readonly string[]): string[] {
  return Array.from({ length: Math.max(actual.length, expected.length) }, (_, i) => i)
    .filter((i) => actual[i] !== expected[i] || actual[i].includes('\nERROR XX000'))
    .map((i) => {
      const [got, wanted] = [actual[i], expected[i]].map((text = '') => text.split('\n'))
      const at = Math.max(
        0,
        got.findIndex((line, n) => line !== wanted[n]),
      )
      const statement = wanted.slice(0, Math.max(1, wanted.indexOf('--')))
      const marked = (mark: string, lines: string[]) => lines.slice(at, at + 4).map((line) => `${mark} ${line}`)
      return [...statement, ...marked('-', wanted), ...marked('+', got)].join('\n')
    })
}

/** The order of RETURNING depends on the plan, and no ORDER BY can fix it. */
function sortReturned(answer: string): string {
  return answer.replace(/(?<=^(?:UPDATE|DELETE) \d+)(?:\n {2}.*)+/gm, (rows) => rows.split('\n').sort().join('\n'))
}

/** Compares a script's rows, tags, notices and errors with those of PostgreSQL. */
export const script: Suite = async (server, values, name) => {
  const answers = await withKnobs(values, () => servers[server]((config, between) => answersTo(name, config, between)))
  const comparable = (all: string[]) => all.filter((answer) => !measuresTime.test(answer)).map(sortReturned)
  return differences(
    comparable(answers.join('\n\n').split('\n\n')),
    comparable(paragraphsOf(name.replace(/sql$/, 'out'))),
  )
}

/** All configurations share the reference run of a subject. */
const freshOutcomes = new Map<string, string[]>()

/** Compares the executions of reused plans, and the data left at the end, with those of fresh plans under the default knobs. */
export async function compareWithFreshPlans(
  server: Server,
  values: Knobs,
  paragraphs: readonly string[],
  setup: readonly string[] = [],
): Promise<string[]> {
  const run = async (config: pg.ClientConfig, between?: () => Promise<void>) => {
    const outcomes = await connected(config, async (client) => {
      for (const sql of setup) await client.query(sql)
      const runs = new PreparedRuns(client, process.env.SEED ?? '1')
      for (const paragraph of paragraphs) await runs.run(paragraph).then(between)
      return runs.outcomes
    })
    return [
      ...outcomes,
      ...(await connected(config, (client) => tableContents(client, (table) => !table.startsWith('pg_temp')))),
    ]
  }
  const key = JSON.stringify([server, setup, paragraphs])
  const fresh =
    freshOutcomes.get(key) ?? (await withKnobs(configuration('defaults,planReuse=false'), () => servers[server](run)))
  freshOutcomes.set(key, fresh)
  return differences(await withKnobs(values, () => servers[server](run)), fresh)
}

const isRandom = /gen_salt|gen_random_bytes|tablesample \w+ \([^)]*\)(?! repeatable)/

export const cachedScript: Suite = (server, values, name) =>
  compareWithFreshPlans(
    server,
    // pg_stat_statements shows a long list as its template of two items.
    name === 'statement-statistics.sql'
      ? { ...values, minTemplateListItems: defaultKnobs.minTemplateListItems }
      : values,
    paragraphsOf(name).filter((sql) => !measuresTime.test(sql) && !isRandom.test(sql)),
  )
