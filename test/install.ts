/** Downloads the packages that tests would otherwise fetch on first use. Arguments select parts by name. */
import { join } from 'node:path'
import { dependenciesOf, ensureInstalled } from '../tools/side-packages.ts'
import { installDuckdb, installFlyway, installPostgraphile } from './apps/applications.ts'
import { has, python } from './apps/programs.ts'
import { downloadKafka } from './brokers/servers/kafka.ts'
import { debeziumClassPath, debeziumVersions } from './recovery/debezium.ts'
import { download, isInstalled, languages } from './sdk/languages.ts'

const java = languages.find(({ name }) => name === 'java')!

const parts: Record<string, () => Promise<void>> = {
  async npm() {
    for (const folder of ['engines', 'pack/runners', 'sdk/prisma']) {
      const directory = join(import.meta.dirname, folder)
      ensureInstalled(directory, dependenciesOf(directory), ['--ignore-scripts'])
    }
    ensureInstalled(join(import.meta.dirname, 'models'), ['kuzu', 'mongodb'])
  },
  async programs() {
    await installPostgraphile()
    if (has('python3', '-c', 'import ensurepip')) await installDuckdb()
    if (has('micromamba', '--version')) await python()
    if (!has('mvn', '--version')) return
    await installFlyway()
    await downloadKafka()
    for (const version of debeziumVersions) debeziumClassPath(version)
    // Parts may run concurrently, and Maven does not lock its repository.
    if (isInstalled(java)) await download(java)
  },
  async sdk() {
    for (const language of languages) if (language !== java && isInstalled(language)) await download(language)
  },
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts)) {
  if (!(name in parts)) throw new Error(`unknown part '${name}': choose from ${Object.keys(parts).join(', ')}`)
  await parts[name]()
}
