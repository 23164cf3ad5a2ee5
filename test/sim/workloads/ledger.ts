/** A table with a constant total, for workloads that test ways to read it during transfers. */
import { type BankReading, checkBank } from '../checkers/bank.ts'
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

export interface LedgerRow {
  readonly id: number
  readonly balance: number
}

export const ledgerRows = 60

export abstract class Ledger implements Workload {
  /** Also the table's name. */
  abstract readonly name: string
  readonly weight = 2
  protected readonly bench: Bench
  readonly #readings: BankReading[] = []
  readonly #violations: Violation[] = []

  constructor(bench: Bench) {
    this.bench = bench
  }

  get setup(): string {
    return `create table ${this.name} (id int primary key, balance int not null, mark int not null default 0);
      insert into ${this.name} select i, 100 from generate_series(1, ${ledgerRows}) i;`
  }

  /** Returns all rows of one snapshot. On a healthy cluster it must not fail. */
  protected abstract read(turn: Turn): Promise<readonly LedgerRow[]>

  protected report(kind: string, message: string): void {
    this.#violations.push({ kind, message, operations: [] })
  }

  async step(turn: Turn): Promise<void> {
    const { client, node, random } = turn
    const transfer = this.bench.nodes.sleep(random.below(3)).then(() => this.#transfer(turn))
    if (random.chance(0.5)) {
      const { times, result } = await this.bench.operate(`${this.name}-read`, node, () => this.read(turn))
      const balances = result && new Map(result.map(({ id, balance }) => [String(id), balance]))
      if (result?.length !== balances?.size) this.report('duplicate', `reading ${times.index} repeats a row`)
      this.#readings.push({ client, ...times, balances })
    }
    await transfer
  }

  async #transfer({ random }: Turn): Promise<void> {
    const node = await this.bench.gateway(random)
    const values = [random.between(1, ledgerRows / 2), random.between(ledgerRows / 2 + 1, ledgerRows)]
    const text = `update ${this.name} set balance = balance + case id when $1 then -1 else 1 end where id in ($1, $2)`
    await this.bench.operate(this.name, node, () => node.client!.query(text, values))
  }

  async judge(): Promise<Violation[]> {
    const accounts = Array.from({ length: ledgerRows }, (_, i) => String(i + 1))
    return [
      ...this.#violations,
      ...checkBank(this.#readings, { accounts, total: 100 * ledgerRows, mayBeNegative: true }),
    ]
  }
}
