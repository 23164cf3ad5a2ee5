/** Moves money between two accounts: node transfer.ts postgres://lattice@127.0.0.1:7432/lattice */
import { DbError, open } from 'latticedb'

await using db = await open(process.argv[2], { discovery: true })
await db.query('create table wallet (id int primary key, balance int not null)')
await db.bulkInsert('wallet', [
  { id: 1, balance: 100 },
  { id: 2, balance: 100 },
])
try {
  await db.transaction(
    async (tx) => {
      await tx.sql`update wallet set balance = balance - ${30} where id = 1`
      await tx.sql`update wallet set balance = balance + ${30} where id = 2`
    },
    { isolation: 'serializable' },
  )
} catch (error) {
  if (!(error instanceof DbError) || error.code !== 'statement_completion_unknown') throw error
  console.log('check the balances before repeating the transfer')
}
const [{ balance }] = await db.sql<{ balance: number }>`select balance from wallet where id = ${2}`
console.log(`balance: ${balance}`)
await db.query('drop table wallet')
