/** The shared scenario. test/sdk/scenario.ts describes its output. `--blind-retry` plants a bug. */
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { type Consistency, DbError, open, type Transaction } from 'latticedb'

await using db = await open(process.argv[2], { discovery: { refreshMs: 500, breakerCooldownMs: 200 } })
let ids = 0
let stop = false

async function transfer(n: number): Promise<string> {
  const body = async (tx: Transaction) => {
    await tx.sql`update account set balance = balance - 1 where id = ${n % 100}`
    await tx.sql`update account set balance = balance + 1 where id = ${100 + (n % 7)}`
    await tx.sql`insert into ledger values (${n})`
  }
  try {
    await db.transaction(body, { isolation: 'serializable', retries: 30 })
    return `committed ${n}`
  } catch (error) {
    if (!(error instanceof DbError) || error.code !== 'statement_completion_unknown') return `failed ${n} ${error}`
    return process.argv.includes('--blind-retry') ? transfer(n) : `unknown ${n}`
  }
}

async function work() {
  for (; !stop; await setTimeout(50)) {
    console.log(await transfer(++ids))
    console.log('nodes', ...db.nodes().map(({ address, breaker, requests }) => `${address},${breaker},${requests}`))
  }
}

async function show(label: string, consistency: Consistency | undefined, sql: string, ...values: string[]) {
  console.log(`${label} ${(await db.query(sql, values, { arrays: true, consistency })).rows[0][0]}`)
}

const rows = Array.from({ length: 107 }, (_, id) => ({ id, balance: 0, Note: id > 0 ? 'a\t"b",\\N\n\'é' : null }))
await db.bulkInsert('public.account', rows)
await show('level', 'one', 'show lattice.consistency')
await show('default', undefined, 'show lattice.consistency')
await show(
  'prepared',
  undefined,
  'select count(*) from pg_prepared_statements where strpos(statement, $1) > 0',
  'strpos',
)
await db.transaction((tx) => tx.query('select 1 / 0').catch(() => {})).catch(() => console.log('swallowed error'))
console.log('ready')
const workers = Array.from({ length: 8 }, work)
await text(process.stdin)
stop = true
await Promise.all(workers)
