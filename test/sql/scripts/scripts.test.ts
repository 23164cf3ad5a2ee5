/**
 * Scripts whose every answer is PostgreSQL 15's: rows, tags, notices and errors, kept beside them.
 *
 * A script is a list of paragraphs; each is sent as one query string. What a run must not depend on (oids, times) is not
 * asked for. A script that starts with `-- with notice details` also records the DETAIL of notices.
 *
 *   PGURL=postgres://… UPDATE=1 node --test test/sql/scripts/scripts.test.ts     asks PostgreSQL again
 *
 * It must have been started with shared_preload_libraries=pg_stat_statements. Scripts named pg18-* come from PostgreSQL 18 with
 * pgvector and the locale C.UTF-8. Choose them with --test-name-pattern=pg18-, and the others with --test-skip-pattern.
 */

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { startTestServer, useDatabase } from '../../clients/server.ts'
import { sampled } from '../../scale.ts'
import { requirePostgres } from '../oracle.ts'
import { answersTo, scripts } from './run-script.ts'

const recording = process.env.UPDATE !== undefined
if (recording && !process.env.PGURL) await requirePostgres(undefined)

async function check(name: string, url: string): Promise<void> {
  if (recording) await requirePostgres(process.env.PGURL, name.startsWith('pg18-') ? 18 : 15)
  const answers = await answersTo(name, { connectionString: url })
  const file = join(import.meta.dirname, name.replace(/sql$/, 'out'))
  const output = `${answers.join('\n\n')}\n`
  if (recording) return writeFileSync(file, output)
  const [actual, expected] = [output, readFileSync(file, 'utf8')].map((text) => text.split('\n\n'))
  for (let i = 0; i < Math.max(actual.length, expected.length); i++) assert.equal(actual[i], expected[i])
}

// Threads take a second to start.
const shared = process.env.THREADS === undefined ? undefined : await startTestServer('scripts')
after(() => shared?.close())

for (const name of shared === undefined ? scripts : sampled(scripts, 6, 1)) {
  test(name, async (t) => {
    const suite = `script_${name.slice(0, -'.sql'.length).replaceAll('-', '_')}`
    const server = await (shared === undefined ? startTestServer(suite) : useDatabase(shared.url, suite))
    t.after(() => server.close())
    await check(name, server.url)
  })
}
