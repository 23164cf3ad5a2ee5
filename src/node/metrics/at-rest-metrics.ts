/** Metrics of encryption at rest and of the cold tier. A node that uses neither has none. */
import type { Engine, KeyRotation } from '../../storage/index.ts'
import type { Metrics } from './metrics.ts'

export function registerEncryptionMetrics(metrics: Metrics, rotation: KeyRotation): void {
  metrics.gauge('lattice_data_key', 'The id of the data key that encrypts new data.', () => rotation.status().dataKey)
  metrics.gauge('lattice_key_rotating', '1 while files remain in plaintext or under an older data key.', () =>
    rotation.keys.rotating ? 1 : 0,
  )
  metrics.gauge('lattice_key_rotation_files_left', 'Files that the running key rotation has yet to examine.', () => {
    const { filesTotal, filesDone } = rotation.status()
    return filesTotal - filesDone
  })
}

export function registerTierMetrics(metrics: Metrics, engine: Engine): void {
  const tiers = () => engine.stats().tiers!
  metrics.gauges(
    'lattice_tier_bytes',
    'Bytes in memory (hot), in local SSTables (warm) and in the cold store.',
    'tier',
    () => [
      ['hot', engine.stats().memtableBytes + engine.stats().blockCacheBytes],
      ['warm', tiers().warmBytes],
      ['cold', tiers().coldBytes],
    ],
  )
  metrics.gauge('lattice_cold_cache_bytes', 'Bytes in the local cache of the cold store.', () => tiers().cacheBytes)
  metrics.counter('lattice_cold_cache_hits_total', 'Cold reads served by the local cache.', () => tiers().cacheHits)
  metrics.counter(
    'lattice_cold_cache_misses_total',
    'Cold reads that went to the cold store.',
    () => tiers().cacheMisses,
  )
  metrics.counter('lattice_cold_moves_total', 'SSTables moved to the cold store.', () => tiers().moves)
  metrics.counter('lattice_cold_errors_total', 'Failed requests to the cold store.', () => tiers().errors)
}
