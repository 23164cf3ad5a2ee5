import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { start } from './sessions.ts'

for (const object of ['role app', 'database shop'])
  test(`the connection limit of ${object} covers all nodes`, async (t) => {
    const cluster = await start(t, 'select')
    for (const sql of ['create database shop', 'alter role app login', `alter ${object} connection limit 4`])
      await cluster.connect(1).query(sql)
    const connect = async (node: number): Promise<pg.Client[]> => {
      const client = new pg.Client({ stream: () => cluster.socket(node), user: 'app', database: 'shop' })
      client.on('error', () => {})
      const failure = await client.connect().then(
        () => undefined,
        ({ code }) => code,
      )
      if (failure === '53300') return []
      await client.query('select')
      return [client]
    }
    const burst = async (...nodes: number[]) => (await Promise.all(nodes.map(connect))).flat()
    const admitted = await burst(1, 2, 3, 1, 2, 3, 1, 2, 3)
    assert.equal(admitted.length, 4)
    await Promise.all(admitted.map((client) => client.end()))
    assert.equal((await burst(3, 3, 3, 2)).length, 4)
    assert.equal((await burst(1)).length, 0)
    await cluster.crash(3)
    assert.equal((await burst(1, 1, 2, 2)).length, 3)
  })
