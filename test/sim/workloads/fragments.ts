/** Heavy reads, which pass a read barrier and run on the gateway's replicas or as fragments on other nodes. */
import { Ledger, type LedgerRow } from './ledger.ts'
import type { Turn } from './workload.ts'

const queries = [
  'select id, sum(balance)::int as balance from fragments group by id',
  'select a.id, b.balance from fragments a join fragments b on b.id + b.mark = a.id + a.mark',
]

export class Fragments extends Ledger {
  readonly name = 'fragments'

  protected read({ node, random }: Turn): Promise<readonly LedgerRow[]> {
    return node.client!.transaction(
      async (tx) => {
        await tx.query(
          `set local lattice.distributed_execution = ${random.pick(['on', 'broadcast', 'shuffle', 'off'])}`,
        )
        if (random.chance(0.3)) await tx.query('select from fragments where id = 1')
        return (await tx.query<LedgerRow>(random.pick(queries))).rows
      },
      { isolation: random.pick(['read committed', 'repeatable read'] as const), retries: 0 },
    )
  }
}
