/** `npm run sim -- --workload backup`: runs seeds one after another. */
import type { SuiteOptions } from '../swarm/options.ts'
import { runBackupSeed } from './run.ts'

export async function simulateBackups({ seed, seeds, from, seconds }: SuiteOptions): Promise<number> {
  const names = seed === undefined ? Array.from({ length: seeds }, (_, i) => String(from + i)) : [seed]
  let failed = 0
  for (const [at, name] of names.entries()) {
    const { violations, summary } = await runBackupSeed(name, seconds).catch((error) => ({
      violations: [String(error.stack)],
      summary: 'the run failed',
    }))
    console.log(`[${at + 1}/${names.length}] seed ${name} ${violations.length > 0 ? 'FAILED' : 'ok'}; ${summary}`)
    if (violations.length === 0) continue
    failed++
    console.log(`${violations.join('\n')}\nnpm run sim -- --workload backup --seed ${name} --seconds ${seconds}`)
  }
  console.log(`${names.length} seeds, ${failed} failed`)
  return failed > 0 ? 1 : 0
}
