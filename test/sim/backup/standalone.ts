/** A standalone database with a client, on simulated ports. */
import { EmbeddedChannel } from '../../../src/client/connection/embedded-channel.ts'
import { SessionClient } from '../../../src/client/session/session-client.ts'
import type { Io } from '../../../src/io/index.ts'
import { openDatabase } from '../../../src/node/database.ts'

export async function openSimulated(io: Io, directory: string, name = 'lattice') {
  const { database, opened, close: onClose, events } = await openDatabase({ io, directory })
  const connect = async () => new EmbeddedChannel(io, database, 'lattice', name, '')
  const db = new SessionClient({ io, connect, maxSessions: 2, onClose })
  const sleep = (ms: number) => new Promise<void>((done) => io.tasks.after(ms, done))
  const column = async (text: string) => (await db.query(text)).rows.map((row) => Object.values(row)[0])
  return { db, database, store: opened.store, events, sleep, column }
}
