/** Planted bugs that the standby simulation must find. `node plants.ts NAME` exits with 0 once a seed has found one. */
import { type Plant, plant } from '../negative/plant.ts'

export const standbyPlants: readonly Plant[] = [
  {
    name: 'standby-commits-half-a-transaction',
    breaks: 'atomic replay of a transaction that spans two parts',
    guards: /the sum is/,
    wishes: {},
    edits: [
      {
        file: 'backup/standby/follower.ts',
        find: 'await replayer.addChanges(bytes)',
        replace: 'await replayer.addChanges(bytes); await replayer.commitBefore(timestamp); await replayer.abandon()',
      },
    ],
  },
  {
    name: 'standby-keeps-a-stale-catalog',
    breaks: 'replay of DDL',
    guards: /catalog does not match/,
    wishes: {},
    edits: [{ file: 'backup/standby/commit-replayer.ts', find: 'metadata.length > 0', replace: 'false' }],
  },
]

if (import.meta.main) {
  const planted = standbyPlants.find(({ name }) => name === process.argv[2])!
  plant(planted)
  const { runStandbySeed } = await import('./run.ts')
  process.exitCode = 1
  for (let seed = 1; seed <= 5 && process.exitCode !== 0; seed++)
    if (planted.guards.test(JSON.stringify((await runStandbySeed({ seed: String(seed), seconds: 2 })).violations)))
      process.exitCode = 0
}
