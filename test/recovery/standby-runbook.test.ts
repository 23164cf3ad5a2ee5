/** Runs docs/operating/standby.md: failover and failback with an encrypted archive and an encrypted standby. */
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { open } from '../../src/client/index.ts'
import { startNode } from '../cluster/node-process.ts'
import { freePort } from '../cluster/process-cluster.ts'
import { until } from '../wait.ts'
import { runbookSteps } from './runbook.ts'

test('the commands of the standby runbook work', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-standby-'))
  const stops: (() => Promise<unknown>)[] = []
  t.after(() => Promise.all(stops.map((stop) => stop())).then(() => rmSync(directory, { recursive: true })))
  const [KEY, DATA_KEY] = ['archive.key', 'data.key'].map((name) => join(directory, name))
  for (const file of [KEY, DATA_KEY]) writeFileSync(file, randomBytes(32), { mode: 0o600 })
  const PATH = [join(import.meta.dirname, '../../bin'), dirname(process.execPath), process.env.PATH].join(delimiter)
  const env: NodeJS.ProcessEnv = { ...process.env, PATH, KEY, DATA_KEY, DATA: directory, ARCHIVES: `${directory}/a` }
  const scripts = new Map(runbookSteps('docs/operating/standby.md').map(({ heading, script }) => [heading, script]))
  const take = (heading: string) => {
    const script = scripts.get(heading)!
    scripts.delete(heading)
    return script
  }
  const bash = async (script: string) => (await promisify(execFile)('bash', ['-euc', script], { env })).stdout
  const start = async (heading: string, site: string) => {
    for (const name of [site, `${site}_HTTP`]) env[name] = `127.0.0.1:${await freePort()}`
    const child = spawn('bash', ['-euc', `exec ${take(heading).trim()} --log error`], { env, stdio: 'inherit' })
    const exited = once(child, 'exit')
    stops.push(() => (child.kill('SIGKILL') ? exited : Promise.resolve()))
    await until(heading, 60_000, async () => {
      assert.equal(child.exitCode, null)
      return fetch(`http://${env[`${site}_HTTP`]}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      )
    })
    return open(`postgres://lattice@${env[site]}/lattice`)
  }

  const args = ['--archive', `${directory}/a/east`, '--archive-key-file', KEY]
  const primary = await startNode(join(directory, 'east'), { args })
  stops.push(() => primary.end('SIGKILL'))
  await using east = await open(primary.url)
  await east.script("create table t (id serial primary key, site text); insert into t (site) values ('east')")
  await using west = await start('Start a standby', 'WEST')
  assert.match(await bash(take('Read and monitor')), /following/)
  const put = () => fetch(`http://${env.WEST_HTTP}/db/orders`, { method: 'PUT' })
  assert.match(await (await put()).text(), /25006/)
  assert.match(await (await fetch(`http://${env.WEST_HTTP}/metrics`)).text(), /^lattice_standby_lag_seconds \d/m)
  await east.query("insert into t (site) values ('east')")
  await until('replay', 60_000, async () => (await west.query('table t').catch(() => undefined))?.rows.length === 2)

  assert.match(await bash(take('Fail over')), /^promoted/)
  assert.equal((await put()).status, 201)
  await until('the old primary to exit', 60_000, async () => primary.child.exitCode !== null)
  assert.match(primary.log(), /this node is fenced/)
  await assert.rejects(east.query("insert into t (site) values ('split brain')"))
  await west.query("insert into t (site) values ('west')")
  const reuse = 'lattice start --data "$DATA/east" --pg 127.0.0.1:0 --http 127.0.0.1:0 --standby-of "$ARCHIVES/west"'
  await assert.rejects(bash(reuse), /diverged.*empty directory/s)

  await using back = await start('Fail back', 'EAST')
  await west.query("insert into t (site) values ('last')")
  await bash(take('Switch over without loss'))
  await back.query("insert into t (site) values ('back')")
  const sites = (await back.query('select site from t order by id')).rows.map(({ site }) => site)
  assert.deepEqual(sites, ['east', 'east', 'west', 'last', 'back'])
  assert.deepEqual([...scripts.keys()], [])
})
