/** Read-only transactions below SERIALIZABLE, as a report or a dump runs them. */
import { text } from 'node:stream/consumers'
import { Ledger, type LedgerRow, ledgerRows } from './ledger.ts'
import type { Turn } from './workload.ts'

export class Readers extends Ledger {
  readonly name = 'readers'

  protected read({ node, random }: Turn): Promise<readonly LedgerRow[]> {
    const isolation = random.pick(['read committed', 'repeatable read'] as const)
    const middle = random.between(1, ledgerRows)
    return node.client!.transaction(
      async (tx) => {
        const low = await tx.query<LedgerRow>('select id, balance from readers where id <= $1', [middle])
        await this.bench.nodes.sleep(random.pick([0, 5, 200]))
        if (isolation === 'repeatable read') {
          const high = await tx.query<LedgerRow>('select id, balance from readers where id > $1', [middle])
          return [...low.rows, ...high.rows]
        }
        if (random.chance(0.5))
          return (await tx.query<LedgerRow>('select id, balance, pg_sleep(0.001) from readers')).rows
        const copied = await text(tx.copyOut('copy readers to stdout'))
        const lines = copied.trim().split('\n')
        return lines.map((line) => line.split('\t').map(Number)).map(([id, balance]) => ({ id, balance }))
      },
      { isolation, readOnly: true, retries: 0 },
    )
  }
}
