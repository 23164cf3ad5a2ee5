/** Planted bugs that the backup simulation must find. `node plants.ts NAME` exits with 0 once a seed has found one. */
import { type Plant, plant } from '../negative/plant.ts'

const bug = (name: string, guards: RegExp, file: string, find: string, replace: string): Plant => ({
  name,
  breaks: name.replaceAll('-', ' '),
  guards,
  wishes: {},
  edits: [{ file, find, replace }],
})

export const backupPlants: readonly Plant[] = [
  bug('restore-passes-target', /keys differ/, 'backup/stream/engine-loader.ts', ' && entry.timestamp <= until', ''),
  bug(
    'restore-changes-timestamps',
    /keys differ/,
    'backup/stream/engine-loader.ts',
    'add(key, entry.timestamp,',
    'add(key, 1,',
  ),
  bug(
    'archive-omits-quorum-rows',
    /quorum row/,
    'backup/stream/read-changes.ts',
    'yield* readQuorumChanges(',
    'void (',
  ),
  bug('retention-deletes-needed-parts', /is missing/, 'backup/repository/retention.ts', ' && !needed.has(name)', ''),
]

if (import.meta.main) {
  const planted = backupPlants.find(({ name }) => name === process.argv[2])!
  plant(planted)
  const { runBackupSeed } = await import('./run.ts')
  process.exitCode = 1
  for (let seed = 1; seed <= 5 && process.exitCode !== 0; seed++) {
    const { violations } = await runBackupSeed({ seed: String(seed), seconds: 6 })
    if (violations.some(({ message }) => planted.guards.test(message))) process.exitCode = 0
  }
}
