/** A server with default settings in this process, so that tests can read its probes and accounts. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { knobs, probeCounts, setKnobs } from '../../../src/base/index.ts'
import { nodeIo } from '../../../src/io/node/index.ts'
import { checkConfig, startNode } from '../../../src/node/index.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'

export async function server(changed = {}, config = {}) {
  const [before, data] = [{ ...knobs }, mkdtempSync(join(tmpdir(), 'lattice-resources-'))]
  setKnobs({ slowStatementReplan: false, ...changed })
  const io = nodeIo({ logLevel: 'error' })
  // The same threads on any machine.
  Object.assign(io, { threads: { ...io.threads, cores: 2 } })
  const node = await startNode(checkConfig({ data, pg: '127.0.0.1:0', http: '127.0.0.1:0', ...config }, 'test'), { io })
  const clients: pg.Client[] = []
  async function connect(user = 'lattice') {
    const client = new pg.Client({ host: '127.0.0.1', port: node.pgPort, user, database: 'lattice' })
    clients.push(client.on('error', () => {}))
    await client.connect()
    const rows = async (text, values?, name?) =>
      [await client.query({ text, values, name, rowMode: 'array' })].flat().at(-1)!.rows
    /** Returns the first value, or the SQLSTATE. */
    const one = (text, values?, name?) =>
      rows(text, values, name).then(
        (all) => all[0]?.[0],
        (error) => error.code,
      )
    return Object.assign(client, { rows, one })
  }
  return {
    io,
    database: node.opened.database as Database,
    admin: await connect(),
    connect,
    async [Symbol.asyncDispose]() {
      await Promise.all(clients.map((client) => client.end()))
      await node.stop()
      await io.stop()
      setKnobs(before)
      rmSync(data, { recursive: true })
    },
  }
}

/** Returns how often the work reached a probe. */
export async function reached(name, work) {
  const before = probeCounts.get(name) ?? 0
  await work()
  return (probeCounts.get(name) ?? 0) - before
}
