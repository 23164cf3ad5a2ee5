/** The SQL scripts on each backend. A flush after every paragraph makes the next one read from the store. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { openDatabase } from '../../src/node/index.ts'
import { PgServer } from '../../src/wire/index.ts'
import { sampled } from '../scale.ts'
import { answersTo, scripts } from '../sql/scripts/run-script.ts'
import { chosenAdapters } from './bindings.ts'
import { io, newDirectory } from './open-engine.ts'

for (const engine of chosenAdapters) {
  for (const name of sampled(scripts, 36, chosenAdapters.indexOf(engine))) {
    test(`${engine}: ${name}`, async (t) => {
      const { database, opened, close } = await openDatabase({ io, directory: newDirectory(), engine })
      const server = await PgServer.start({ io, database, host: '127.0.0.1', port: 0 })
      t.after(async () => {
        await server.stop(1000)
        await close()
      })
      const connectionString = `postgres://lattice@127.0.0.1:${server.port}/lattice`
      const answers = await answersTo(name, { connectionString }, () => opened.engine.flush())
      const expected = readFileSync(join(import.meta.dirname, '../sql/scripts', name.replace(/sql$/, 'out')), 'utf8')
      assert.deepEqual(`${answers.join('\n\n')}\n`.split('\n'), expected.split('\n'))
    })
  }
}
