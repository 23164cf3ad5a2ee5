/** DROP DATABASE while a commit to the database is on its way, as statistics and a session's temporary tables may be. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeIo } from '../../../io/node/index.ts'
import { openDatabase } from '../../../node/index.ts'
import { type Database, publicSchemaOf, superuser } from './database.ts'

test('what is committed to a database that is gone is let go', async () => {
  const io = nodeIo({ logLevel: 'error' })
  const opened = await openDatabase({ io, directory: undefined })
  try {
    const database = opened.database as Database
    const known = database.anyDatabase()
    const gone = 4_000_000
    const schema = publicSchemaOf(superuser)
    database.install(gone, [{ kind: 'schema', oid: schema.oid, sub: 0, descriptor: schema }])
    assert.equal(database.knows(gone), false)
    assert.equal(database.knows(known), true)
  } finally {
    await opened.close()
    await io.stop()
  }
})
