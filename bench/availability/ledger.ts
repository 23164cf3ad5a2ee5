/**
 * A Drizzle application at READ COMMITTED without retry code. Each worker pays from its own account into accounts that all
 * share, and half of the transfers read the shared balance. A payment has a serial id, a UUID and a timestamp, and is
 * inserted with RETURNING *. Its request number has no unique constraint, so the table shows a payment that was made twice.
 */
import { isDeepStrictEqual } from 'node:util'
import { eq, sql } from 'drizzle-orm'
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres'
import { integer, pgTable, serial, timestamp, uuid } from 'drizzle-orm/pg-core'
import type pg from 'pg'
import type { Client } from '../../src/client/index.ts'
import { describeError } from './load.ts'

const account = pgTable('account', { id: integer().primaryKey(), balance: integer().notNull(), at: timestamp() })
const payment = pgTable('payment', {
  id: serial().primaryKey(),
  ref: uuid(),
  at: timestamp({ mode: 'string' }),
  request: integer().notNull(),
  payer: integer().notNull(),
  payee: integer().notNull(),
  amount: integer().notNull(),
})
const [ownAccounts, sharedAccounts] = [100, 6]

type Payment = typeof payment.$inferSelect
type Order = Pick<Payment, 'request' | 'payer' | 'payee'>

export class Ledger {
  /** Transfers that failed with 40001 after another one had changed the balance that they read. */
  conflicts = 0
  readonly #acknowledged = new Map<number, Payment>()
  /** The number of transfers that have read each balance of a shared account. Only one of them can commit. */
  readonly #readers = new Map<string, number>()
  /** Requests that failed with 40001, and so must have no effect. */
  readonly #rolledBack = new Set<number>()
  #nextRequest = 1

  static async create(db: Client): Promise<Ledger> {
    await db.query('create table account (id int primary key, balance int not null, at timestamp) with (shards = 3)')
    await db.query(`create table payment (id serial primary key, ref uuid default gen_random_uuid(),
      at timestamp default now(), request int, payer int, payee int, amount int)`)
    await db.query(`insert into account select generate_series(0, ${ownAccounts + sharedAccounts - 1}), 0`)
    return new Ledger()
  }

  /** Returns the application's request: a transfer, or every fifth time an autocommit payment of nothing. */
  application(pool: pg.Pool, firstAccount = 0): (worker: number) => Promise<void> {
    const orm = drizzle(pool)
    return async (worker) => {
      const request = this.#nextRequest++
      const order = { request, payer: firstAccount + worker, payee: ownAccounts + (request % sharedAccounts) }
      const nothing = orm.insert(payment).values({ ...order, amount: 0 })
      const [row] = await (request % 5 === 0 ? nothing.returning() : this.#transfer(orm, order))
      this.#acknowledged.set(request, row)
    }
  }

  async #transfer(orm: NodePgDatabase, order: Order): Promise<Payment[]> {
    const { request, payer, payee } = order
    let read = ''
    try {
      return await orm.transaction(async (tx) => {
        const rows = await tx
          .insert(payment)
          .values({ ...order, amount: 1 })
          .returning()
        const [{ balance }] = await tx.select().from(account).where(eq(account.id, payer))
        await tx
          .update(account)
          .set({ balance: balance - 1, at: sql`now()` })
          .where(eq(account.id, payer))
          .returning()
        const credit = tx
          .update(account)
          .set({ balance: sql`${account.balance} + 1`, at: sql`now()` })
          .where(eq(account.id, payee))
        if (payee % 2 === 0) await credit
        else {
          read = `${payee}: ${(await credit.returning())[0].balance}`
          this.#readers.set(read, (this.#readers.get(read) ?? 0) + 1)
        }
        return rows
      })
    } catch (error) {
      if (!describeError(error).startsWith('40001')) throw error
      this.#rolledBack.add(request)
      if ((this.#readers.get(read) ?? 0) > 1) this.conflicts++
      throw error
    }
  }

  /** Counts payments that are missing or differ from their response, those that are there too often, and wrong balances. */
  async audit(pool: pg.Pool): Promise<{ lost: number; doubled: number; wrongBalances: number }> {
    const rows = await drizzle(pool).select().from(payment)
    const stored = new Map(rows.map((row) => [row.request, row]))
    const expected = new Array<number>(ownAccounts + sharedAccounts).fill(0)
    for (const { payer, payee, amount } of rows) {
      expected[payer] -= amount
      expected[payee] += amount
    }
    const balances = await drizzle(pool).select().from(account)
    return {
      lost: [...this.#acknowledged].filter(([request, row]) => !isDeepStrictEqual(stored.get(request), row)).length,
      doubled: rows.length - stored.size + [...this.#rolledBack].filter((request) => stored.has(request)).length,
      wrongBalances: balances.filter(({ id, balance }) => balance !== expected[id]).length,
    }
  }
}
