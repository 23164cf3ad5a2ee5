/** A node with the files of deploy/lattice-setup meets the production checklist. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { test } from 'node:test'
import { until } from '../wait.ts'
import { launcher, startNode } from './node-process.ts'
import { connect, freePort } from './process-cluster.ts'

for (const isMember of [false, true])
  test(`the generated configuration has metrics, backups and draining: ${isMember ? 'a member' : 'standalone'}`, async (t) => {
    const cwd = mkdtempSync(join(tmpdir(), 'lattice-deploy-'))
    const [backups, config] = [join(cwd, "Ann's backups"), join(cwd, 'node')]
    const env = { ...process.env, PATH: `${dirname(launcher)}:${process.env.PATH}`, LATTICE_CONFIG: config }
    const setUp = () =>
      execFileSync(resolve(import.meta.dirname, '../../deploy/lattice-setup'), [backups, 'db'], { cwd, env })
    setUp()
    const [ca, token] = ['ca.crt', 'monitor.token'].map((name) => readFileSync(join(cwd, name), 'utf8'))
    setUp()
    const peer = isMember ? ['--peer', `127.0.0.1:${await freePort()}`] : []
    const args = ['--config', join(config, 'node.json'), '--memory', '1GiB', '--http', '0.0.0.0:0', ...peer]
    const node = await startNode(join(cwd, 'data'), { args })
    t.after(() => node.end('SIGKILL').then(() => rmSync(cwd, { recursive: true })))
    const status = (path: string, headers = {}) =>
      new Promise((done, fail) =>
        get({ host: '127.0.0.1', port: node.httpPort, path, ca, headers }, (response) =>
          done(response.resume().statusCode),
        ).on('error', fail),
      )
    const monitor = { authorization: `Bearer ${token}` }
    assert.deepEqual(
      [await status('/metrics'), await status('/metrics', monitor), await status('/db', monitor)],
      [401, 200, 403],
    )
    const client = await connect(node)
    assert.equal((await client.query("select from lattice_backup_schedules where name = 'nightly'")).rowCount, 1)
    const list = ['backup', 'list', '--from', backups, '--key-file', join(cwd, 'backup.key')]
    await until('the first backup', 120_000, () => /full/.test(String(execFileSync(launcher, list))))
    void node.end('SIGTERM')
    await until('the notice', 120_000, async () => (await status('/readyz')) === 503)
  })
