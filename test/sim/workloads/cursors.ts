/** Cursors that are fetched slowly. Each returns the snapshot of its DECLARE. */
import { Ledger, type LedgerRow, ledgerRows } from './ledger.ts'
import type { Turn } from './workload.ts'

export class Cursors extends Ledger {
  readonly name = 'cursors'

  protected read({ node, random }: Turn): Promise<readonly LedgerRow[]> {
    const { bench } = this
    const db = node.client!
    return db.transaction(
      async (tx) => {
        await tx.query(`declare pages cursor for select * from cursors order by id ${random.pick(['asc', 'desc'])}`)
        const later = bench.value()
        await db.query('update cursors set mark = $1 where id = $2', [later, random.between(1, ledgerRows)])
        const all: LedgerRow[] = []
        for (;;) {
          const { rows } = await tx.query<LedgerRow & { mark: number }>('fetch 25 from pages')
          if (rows.some(({ mark }) => mark === later))
            this.report('late-snapshot', `a cursor at node ${node.id} saw write ${later}, which began after DECLARE`)
          all.push(...rows)
          if (rows.length < 25) return all
          await bench.nodes.sleep(random.pick([0, 5, 100]))
        }
      },
      { isolation: random.pick(['read committed', 'repeatable read'] as const), retries: 0 },
    )
  }
}
