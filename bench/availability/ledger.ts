/**
 * A Drizzle application at READ COMMITTED without retry code. Each worker pays between two accounts of its own, so its
 * results are repeatable. The ledger has no unique constraint, so it shows a payment that was made twice.
 */
import assert from 'node:assert/strict'
import { eq, sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import type pg from 'pg'
import type { Client } from '../../src/client/index.ts'

const account = pgTable('account', { id: integer().primaryKey(), balance: integer().notNull() })
const payment = pgTable('payment', { id: integer(), payer: integer(), amount: integer() })
const accounts = 200

export class Ledger {
  readonly #acknowledged = new Set<number>()
  #nextId = 1

  static async create(db: Client): Promise<Ledger> {
    await db.query('create table account (id int primary key, balance int not null) with (shards = 3)')
    await db.query('create table payment (id int, payer int, amount int)')
    await db.query(`insert into account select generate_series(0, ${accounts - 1}), 0`)
    return new Ledger()
  }

  /** Returns the application's request: a transfer, or every fourth time an autocommit payment of nothing. */
  application(pool: pg.Pool, firstAccount = 0): (worker: number) => Promise<void> {
    const orm = drizzle(pool)
    return async (worker) => {
      const [id, payer] = [this.#nextId++, firstAccount + worker]
      if (id % 4 === 0) {
        const rows = await orm.insert(payment).values({ id, payer, amount: 0 }).returning({ id: payment.id })
        assert.deepEqual(rows, [{ id }])
      } else
        await orm.transaction(async (tx) => {
          const [{ balance }] = await tx.select().from(account).where(eq(account.id, payer))
          await tx
            .update(account)
            .set({ balance: balance - 1 })
            .where(eq(account.id, payer))
          await tx
            .update(account)
            .set({ balance: sql`${account.balance} + 1` })
            .where(eq(account.id, payer + accounts / 2))
          await tx.insert(payment).values({ id, payer, amount: 1 })
        })
      this.#acknowledged.add(id)
    }
  }

  /** Counts the acknowledged payments that are missing, those that are there twice, and the balances that do not match. */
  async audit(db: Client): Promise<{ lost: number; doubled: number; wrongBalances: number }> {
    const rows = await db.sql<{ id: number; payer: number; amount: number }>`select * from payment`
    const ids = new Set(rows.map(({ id }) => id))
    const expected = new Array<number>(accounts).fill(0)
    for (const { payer, amount } of rows) {
      expected[payer] -= amount
      expected[payer + accounts / 2] += amount
    }
    const balances = await db.sql<{ id: number; balance: number }>`select * from account`
    return {
      lost: [...this.#acknowledged].filter((id) => !ids.has(id)).length,
      doubled: rows.length - ids.size,
      wrongBalances: balances.filter(({ id, balance }) => balance !== expected[id]).length,
    }
  }
}
