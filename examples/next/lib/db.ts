import { drizzle } from 'drizzle-orm/node-postgres'
import { migrate } from 'drizzle-orm/node-postgres/migrator'
import { open } from 'latticedb'
import { createPool } from 'latticedb/pg'

// Next.js evaluates this module in several processes, and again after each edit. One client serves each process.
const cache = globalThis as { database?: ReturnType<typeof connect> }
export const { db, orm } = await (cache.database ??= connect())

async function connect() {
  const db = await open(process.env.DATABASE_URL ?? '.data', { shared: true })
  const orm = drizzle(createPool(db))
  await db.transaction(async (tx) => {
    // One process migrates at a time.
    await tx.query('select pg_advisory_xact_lock(1)')
    await migrate(orm, { migrationsFolder: 'drizzle' })
  })
  return { db, orm }
}
