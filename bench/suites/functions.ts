/** Times a call of each built-in function, beside PostgreSQL if it has the function. */
import { type FunctionCase, readRegistry, tableOf } from '../function-cases.ts'
import { millis, type Run, type Side, type Suite } from '../suite.ts'
import { startSystem } from '../systems.ts'
import { type Connection, connectServer } from './statements.ts'

interface Server {
  readonly side: Side
  readonly isPeer: boolean
  readonly connection: Connection
  /** Names, by row count and column. */
  readonly tables: Map<string, string>
}

/** A case moves on to the next of these row counts while every system takes less than `maxGrowthMs`. */
const rowCounts = [10, 500, 2500, 10_000]
const maxGrowthMs = 3

/** Their cost depends on each system's catalog and state, so they have a mean of their own. */
const introspection =
  /^(pg_(?!lsn|size_|input_|column_size)|has_|txid_|to_reg|current_|session_|inet_(client|server))|_description$/

async function queryOf({ connection, tables }: Server, one: FunctionCase, rows: number): Promise<string> {
  const key = `${rows} ${one.column}`
  if (!tables.has(key)) {
    const table = `t${tables.size}`
    await connection.query(tableOf(table, one.column, rows))
    tables.set(key, table)
    await connection.query(`vacuum analyze ${table}`)
  }
  return one.query(tables.get(key)!)
}

async function measure(run: Run, all: readonly Server[], one: FunctionCase): Promise<void> {
  let [servers, rows] = [all, 0]
  const time = async (server: Server): Promise<number> => {
    const text = await queryOf(server, one, rows)
    return millis(() => server.connection.query(text))
  }
  for (rows of run.size(rowCounts, [2])) {
    const [able, times]: [Server[], number[]] = [[], []]
    for (const server of servers) {
      const warmUp = async (): Promise<void> => {
        // A first run also plans and compiles, and any run may meet a pause.
        let bestMs = await time(server)
        for (let tries = 1; rows !== rowCounts.at(-1) && bestMs > maxGrowthMs && tries < 3; tries++)
          bestMs = Math.min(bestMs, await time(server))
        times.push(bestMs)
        able.push(server)
      }
      // A peer or an earlier build may lack the function.
      await (server.isPeer ? warmUp().catch(() => {}) : run.measure(server.side, one.title, warmUp))
    }
    servers = able
    if (Math.max(...times) > maxGrowthMs) break
  }
  const group = introspection.test(one.name) ? 'introspection functions' : 'functions'
  await run.alternate(servers, async (order) => {
    for (const server of order)
      await run.measure(server.side, one.title, async () => [
        { value: (1e6 * (await time(server))) / rows, unit: 'ns', group },
      ])
  })
}

export const functions: Suite = {
  cases: async () => (await readRegistry()).cases.map(({ title }) => title),
  async run(run) {
    const { cases, setup } = await readRegistry()
    await using cleanup = new AsyncDisposableStack()
    const servers: Server[] = []
    for (const side of run.sides(['standalone'], ['postgresql'])) {
      const system = cleanup.use(await startSystem(side.name, [], run.plan.cacheMiB, side.build))
      const connection = cleanup.use(await connectServer(system, run.plan.caseSeconds / 10))
      const isPeer = system.isPeer || side.against !== undefined
      for (const text of setup) await connection.query(text).catch((error) => isPeer || Promise.reject(error))
      servers.push({ side, isPeer, connection, tables: new Map() })
    }
    for (const one of cases) if (run.wants(one.title)) await measure(run, servers, one)
  },
}
