/**
 * What a database begins with: a script of SQL that runs before clients are served, as long as there are no tables.
 *
 * The sample data of a demo is one: Chinook, a music shop.
 */
import { fileURLToPath } from 'node:url'
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import type { OpenedDatabase } from '../../node/index.ts'
import { formatError } from '../shell/error-text.ts'
import { readScript } from '../shell/script-text.ts'

export const sampleFile = fileURLToPath(new URL('./data/chinook.sql', import.meta.url))

const tables = `select 1 from pg_catalog.pg_class c join pg_catalog.pg_namespace n on n.oid = c.relnamespace
  where n.nspname = 'public' and c.relkind = 'r' limit 1`

/** What a node does with the file before it serves, in one transaction: a start that is interrupted leaves nothing behind. */
export function initialization(io: Io, file: string | undefined): (opened: OpenedDatabase) => Promise<void> {
  return async ({ database }) => {
    if (file === undefined) return
    const { EmbeddedChannel } = await import('../../client/connection/embedded-channel.ts')
    const began = io.clock.monotonicMicros()
    let script = ''
    for await (const lines of readScript(file)) script += lines
    const channel = new EmbeddedChannel(io, database, 'lattice', 'lattice', 'init')
    try {
      if ((await channel.query(tables, [], false)).rows.length > 0) return
      for (const text of ['begin', script, 'commit']) await channel.script(text)
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      const detail = formatError(error, script).trimEnd()
      throw new DbError('config_file_error', `the initialization script ${file} failed`, { detail, cause: error })
    } finally {
      await channel.close()
    }
    io.log.info('initialized', { file, millis: Math.round((io.clock.monotonicMicros() - began) / 1000) })
  }
}
