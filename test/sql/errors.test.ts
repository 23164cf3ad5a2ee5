/**
 * What goes wrong most often: SQLSTATE, message, detail, hint and position of about three hundred statements are
 * PostgreSQL 15's, kept beside this file.
 *
 *   PGURL=postgres://… UPDATE=1 node --test test/sql/errors.test.ts     asks PostgreSQL again
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import pg from 'pg'
import { startTestServer, type TestServer } from '../clients/server.ts'
import { isRecording } from './oracle.ts'

const recording = await isRecording()

const schema = `
  create sequence people_seq;
  create table people (id int primary key, name varchar(20) not null, age int check (age >= 0), note text);
  create table pets (id int primary key, owner int references people, name text);
  insert into people values (1, 'Ann', 30), (2, 'Bob', 40);
  insert into pets values (1, 1, 'Rex');`

interface Failure {
  readonly code: string
  readonly message: string
  readonly detail?: string
  readonly hint?: string
  /** Where in the statement, from 1. */
  readonly position?: number
}

const expectedFile = join(import.meta.dirname, 'errors.expected.json')
const expected: Record<string, Failure | null> = existsSync(expectedFile)
  ? JSON.parse(readFileSync(expectedFile, 'utf8'))
  : {}
const statements = readFileSync(join(import.meta.dirname, 'errors.statements.sql'), 'utf8')
  .trimEnd()
  .split('\n')

let server: TestServer
let client: pg.Client
before(async () => {
  server = await startTestServer('errors')
  client = new pg.Client(server.url)
  client.on('error', () => {})
  await client.connect()
  await client.query(schema)
})
after(async () => {
  await client.end()
  await server.close()
})

/** Runs the statement in a transaction of its own, which is rolled back. */
async function failureOf(sql: string): Promise<Failure | null> {
  const prefix = /^(begin|savepoint|rollback)/.test(sql) ? '' : 'begin; '
  try {
    await client.query(prefix + sql)
    return null
  } catch (error) {
    const { code, message, detail, hint, position } = error as pg.DatabaseError
    return {
      code: code!,
      message,
      ...(detail && { detail }),
      // What storage parameters there are here is no matter of PostgreSQL's.
      ...(hint && !hint.startsWith('LatticeDB adds') && { hint }),
      ...(position && { position: Number(position) - prefix.length }),
    }
  } finally {
    await client.query('rollback')
    await client.query('deallocate all')
  }
}

test('SQLSTATEs and messages', async (t) => {
  for (const sql of statements) {
    await t.test(sql, async () => {
      const failure = await failureOf(sql)
      if (recording) expected[sql] = failure
      else assert.deepEqual(failure, expected[sql])
    })
  }
})

after(() => {
  if (recording) writeFileSync(expectedFile, `${JSON.stringify(expected, null, 2)}\n`)
})
