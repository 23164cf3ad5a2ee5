/** `npm run test:apps`. APPS=flyway,gitea chooses some. Without it the slow ones run only in a release run. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { rowsAt } from '../recovery/postgres-source.ts'
import { scaled } from '../scale.ts'
import { applications } from './applications.ts'
import { watchedCluster } from './watched-cluster.ts'

const chosen = process.env.APPS?.split(',') ?? scaled(['quick'], undefined)
const cluster = await watchedCluster()
after(() => cluster.close())
const admin = cluster.url('lattice')

for (const [name, application] of Object.entries(applications))
  if (chosen === undefined || chosen.includes(name) || (chosen.includes('quick') && application.quick))
    test(`${name} runs through a non-leaseholder`, { skip: application.missing() }, async (t) => {
      const directory = mkdtempSync(join(tmpdir(), `lattice-${name}-`))
      t.after(() => rmSync(directory, { recursive: true }))
      await rowsAt(admin, `create role ${name} login`)
      await rowsAt(admin, `create database ${name} owner ${name}`)
      await application
        .use({ name, port: cluster.port, url: cluster.url(name), directory })
        .finally(() => assert.deepEqual(cluster.takeFaults(), []))
    })

test('the proxy notices an unsupported feature', async () => {
  await assert.rejects(rowsAt(admin, 'create extension bloom'))
  assert.deepEqual(cluster.takeFaults(), ['0A000 extension "bloom" is not available'])
})
