/**
 * Non-idempotent increments of hot rows. The nth payment into a wallet adds 4^n, so digit n of the final balance in base 4
 * counts how often that payment was applied.
 */
import type { Operation, Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

interface Payment extends Operation {
  readonly wallet: number
  readonly digit: number
}

const digits = 24
/** Wallets come in pairs, so that a payment into both may span two partitions. */
const pairs = 200
const digitOf = (balance: number, digit: number): number => Math.floor(Number(balance) / 4 ** digit) % 4

export class Payments implements Workload {
  readonly name = 'payments'
  readonly weight = 2
  readonly setup = `create table wallet (id int primary key, balance int8 not null);
    insert into wallet select i, 0 from generate_series(0, ${2 * pairs - 1}) i;`
  readonly #bench: Bench
  readonly #payments: Payment[] = []
  readonly #violations: Violation[] = []
  #next = 0

  constructor(bench: Bench) {
    this.#bench = bench
  }

  /** Two concurrent payments make the row hot. */
  async step(turn: Turn): Promise<void> {
    await this.#bench.atTwoGateways(turn, (one) => this.#pay(one))
  }

  async #pay({ client, node, random }: Turn): Promise<void> {
    const [first, digit] = [Math.floor(this.#next / digits), this.#next++ % digits]
    const wallets = random.chance(0.25) ? [first, first + pairs] : [first]
    const where = wallets.length === 1 ? 'id = $2' : 'id in ($2, $3)'
    const text = `update wallet set balance = balance + $1 where ${where} returning balance`
    if (first >= pairs) return
    const pay = () => node.client!.query<{ balance: number }>(text, [4 ** digit, ...wallets])
    const { times, result } = await this.#bench.operate(this.name, node, pay)
    for (const wallet of wallets) this.#payments.push({ client, ...times, wallet, digit })
    const returned = result?.rows.map(({ balance }) => digitOf(balance, digit))
    if (returned === undefined || returned.filter((count) => count === 1).length === wallets.length) return
    const message = `payment ${digit} into ${wallets} returned balances that count it [${returned}] times`
    this.#violations.push({ kind: 'wrong-value', message, operations: [times.index] })
  }

  async judge(): Promise<Violation[]> {
    const rows = await this.#bench.read<{ balance: number }>('select balance from wallet order by id')
    for (const { wallet, digit, status, index } of this.#payments) {
      const count = digitOf(rows[wallet].balance, digit)
      if (count === Number(status === 'ok') || (status === 'unknown' && count === 1)) continue
      const kind = ['lost-write', 'failed-write-visible'][count] ?? 'applied-twice'
      const message = `payment ${digit} into wallet ${wallet} (${status}) was applied ${count} times`
      this.#violations.push({ kind, message, operations: [index] })
    }
    return this.#violations
  }
}
