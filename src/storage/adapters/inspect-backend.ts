/** Reads every version of a key-value store for `lattice storage`, and checks them against the recorded counts. */
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { type BackendName, openVersionStore } from './open-store.ts'
import type { StoreState } from './store-state.ts'
import { boundOf, generationOf, kinds } from './version-keys.ts'

export interface BackendReport {
  /** Of the backend's data files. */
  readonly bytes: number
  /** Committed versions, including deletions and garbage that is not yet collected. */
  readonly versions: number
  readonly deletions: number
}

export async function inspectBackend(
  io: Io,
  directory: string,
  name: BackendName,
): Promise<{ report: BackendReport; state: StoreState }> {
  const store = await openVersionStore(name, { io, directory, readOnly: true })
  try {
    const { state } = store
    const report = { bytes: store.diskBytes(), versions: 0, deletions: 0 }
    store.scan(boundOf(new Uint8Array()), boundOf(undefined), false, (stored, record) => {
      if (state.uncommitted.has(generationOf(stored))) return true
      report.versions++
      if (record[0] === kinds.deletion) report.deletions++
      return true
    })
    const recorded = [...store.counts.values()].reduce((sum, { entries }) => sum + entries, 0)
    if (recorded !== report.versions)
      throw new DbError('data_corrupted', `the ${name} store has ${report.versions} versions but records ${recorded}`)
    return { report, state }
  } finally {
    await store.close()
  }
}
