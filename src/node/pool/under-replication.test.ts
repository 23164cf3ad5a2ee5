import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../testing/index.ts'

function lastReport(cluster: SimCluster): string {
  const entry = cluster.log.findLast(({ node, event }) => node === 1 && event.endsWith('-replicated'))
  return `${entry?.event} ${Object.values(entry?.fields ?? {})}`
}

test('three nodes on one host report their single copy and the remedy', async () => {
  await using cluster = await simCluster({ localities: ['host=a', 'host=a', 'host=a'], settle: false })
  await cluster.advance('6s')
  assert.match(lastReport(cluster), /1 of 3 replicas are live.*--locality host=NAME/)
})

test('the report follows nodes that are missing, added and down', async () => {
  await using cluster = await simCluster({ nodes: 2 })
  await cluster.until(() => /1 of 3 replicas.*Add nodes/.test(lastReport(cluster)))
  await cluster.add()
  await cluster.until(() => /^fully-replicated/.test(lastReport(cluster)))
  await cluster.crash(3)
  await cluster.until(() => /2 of 3 replicas.*down \(3\)/.test(lastReport(cluster)))
})
