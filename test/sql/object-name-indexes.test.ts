/** An index stores the objects in its expressions by OID, and still serves the queries that name them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('a query matches an index under each spelling of an object, and under no other object', async () => {
  await using db = await open(':memory:')
  await db.script(`create table doc (n int, body text, target regclass); create table other (); set enable_seqscan = off;
    create index words on doc using gin (to_tsvector('english', body)); create index own on doc (n) where target = 'doc'::regclass;
    create view searched as select n, to_tsvector('english', body) as v from doc`)
  for (const [from, index] of [
    ["doc where to_tsvector('english', body) @@ 'a'", 'words'],
    ["doc where to_tsvector('pg_catalog.english', body) @@ 'a'", 'words'],
    ["searched where v @@ 'a'", 'words'],
    ["doc where to_tsvector('german', body) @@ 'a'", undefined],
    ["doc where target = 'public.doc'::regclass and n = 1", 'own'],
    ["doc where target = 'other'::regclass and n = 1", undefined],
  ]) {
    const plan = JSON.stringify((await db.query(`explain select n from ${from}`)).rows)
    assert.equal(/\b(words|own)\b/.exec(plan)?.[0], index, from)
  }
})
