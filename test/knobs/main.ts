/**
 * Runs one suite under one configuration, by default on every script. `--narrow` finds the knobs that a difference needs.
 *
 *   node test/knobs/main.ts script|cachedScript|fuzzer|cachedFuzzer standalone|gateway CONFIGURATION [SUBJECT…] [--narrow]
 */
import { parseArgs } from 'node:util'
import { scripts } from '../sql/scripts/run-script.ts'
import { configuration, formatKnobs } from './configurations.ts'
import { cachedFuzzer, fuzzer } from './fuzzer.ts'
import { type Server, servers } from './servers.ts'
import { cachedScript, type Suite, script } from './suites.ts'

/** Delta debugging: drops ever smaller groups of changes, as long as the failure stays. */
async function narrow(all: string[], fails: (changes: string[]) => Promise<boolean>): Promise<string[]> {
  let needed = all
  for (let size = 2 ** Math.ceil(Math.log2(all.length)); size >= 1; size /= 2) {
    for (let at = 0; at < needed.length;) {
      const rest = needed.toSpliced(at, size)
      if (await fails(rest)) needed = rest
      else at += size
    }
  }
  return needed
}

const { values: flags, positionals } = parseArgs({ options: { narrow: { type: 'boolean' } }, allowPositionals: true })
const [name, server, chosen = 'defaults', ...subjects] = positionals
const suites: Record<string, Suite> = { script, cachedScript, fuzzer, cachedFuzzer }
if (!(name in suites && server in servers))
  throw new Error(`name a suite (${Object.keys(suites)}) and a server (${Object.keys(servers)})`)

let failures = 0
for (const subject of subjects.length > 0 ? subjects : /fuzzer/i.test(name) ? ['1:0-149'] : scripts) {
  const run = (text: string) =>
    suites[name](server as Server, configuration(text), subject).catch((error) => [error.stack])
  const found = await run(chosen)
  console.log(
    found.length === 0
      ? `ok ${subject}`
      : `FAIL ${subject}: ${found.length} differences\n${found.slice(0, 8).join('\n\n')}\n`,
  )
  if (found.length === 0) continue
  failures++
  const fails = async (changes: string[]) => (await run(`defaults,${changes}`)).includes(found[0])
  if (flags.narrow)
    console.log(`the first needs defaults,${await narrow(formatKnobs(configuration(chosen)).split(','), fails)}`)
}
process.exit(failures === 0 ? 0 : 1)
