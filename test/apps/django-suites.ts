/**
 * The long form of test:apps: Django's own ORM, schema, migration and postgres suites, on three nodes through a non-leaseholder.
 * A test that fails here runs on PostgreSQL too, and must fail there or be in `knownFailures`.
 *
 *   node test/apps/django-suites.ts [LABEL…]
 */

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startSource } from '../recovery/postgres-source.ts'
import { djangoVersion, installed, python, run, start } from './programs.ts'
import { watchedCluster } from './watched-cluster.ts'

const suites =
  `aggregation aggregation_regress annotations backends basic bulk_create composite_pk constraints custom_lookups
  dates datetimes db_functions defer delete delete_regress distinct_on_fields expressions expressions_case expressions_window
  filtered_relation get_or_create indexes inspectdb introspection lookup many_to_many many_to_one migrations model_fields
  model_inheritance one_to_one ordering postgres_tests prefetch_related queries raw_query schema select_for_update
  select_related timezones transactions update`.split(/\s+/)

/** By the end of a test's name: why it passes only on PostgreSQL. */
const knownFailures: Readonly<Record<string, string>> = {
  test_order_by_index: 'it expects an order among rows whose sort keys are all NULL',
  test_foreign_data_wrapper: 'it needs foreign tables',
  test_allow_migrate: 'it installs the tablefunc extension',
  test_allow_migrate_based_on_hints: 'it installs the tablefunc extension',
}

const bin = await python()
const home = await installed('django-source', async (into) => {
  await run([join(bin, 'pip'), 'download', '-q', '--no-deps', '--no-binary', ':all:', `django==${djangoVersion}`], {
    cwd: into,
  })
  await run(['tar', 'xf', `django-${djangoVersion}.tar.gz`, '--strip-components=1'], { cwd: into })
  // Without this edit, the missing bloom extension would stop all of postgres_tests. Its three tests then fail on both servers.
  const migration = join(into, 'tests/postgres_tests/migrations/0001_setup_extensions.py')
  writeFileSync(migration, readFileSync(migration, 'utf8').replace('        BloomExtension(),\n', ''))
})
const directory = mkdtempSync(join(tmpdir(), 'lattice-django-'))

/** Returns the names of the tests that failed. */
async function failuresOn(port: number, labels: readonly string[]): Promise<string[]> {
  const database = (NAME: string) => ({
    ENGINE: 'django.db.backends.postgresql',
    NAME,
    USER: 'postgres',
    HOST: '127.0.0.1',
    PORT: port,
  })
  const settings = `DATABASES = ${JSON.stringify({ default: database('one'), other: database('two') })}
SECRET_KEY = 'test'\nUSE_TZ = False\nPASSWORD_HASHERS = ['django.contrib.auth.hashers.MD5PasswordHasher']`
  writeFileSync(join(directory, 'suite_settings.py'), settings)
  const command = [
    join(bin, 'python'),
    'runtests.py',
    '--settings=suite_settings',
    '--noinput',
    '--parallel=1',
    ...labels,
  ]
  using django = start(command, {
    cwd: join(home, 'tests'),
    env: { PYTHONPATH: directory, PYTHONDONTWRITEBYTECODE: '1' },
  })
  await django.status
  const output = django.output()
  writeFileSync(join(home, 'last-run.log'), `${output}\n`, { flag: 'a' })
  console.log(/^Ran \d+ test.*/m.exec(output)?.[0] ?? assert.fail(output.slice(-4000)))
  return [...new Set(Array.from(output.matchAll(/^(?:ERROR|FAIL): \w+ \(([\w.]+)\)/gm), ([, name]) => name))]
}

const cluster = await watchedCluster()
try {
  const failed = await failuresOn(cluster.port, process.argv.length > 2 ? process.argv.slice(2) : suites)
  using postgres = await startSource()
  const failedThere = failed.length === 0 ? [] : await failuresOn(postgres.port, failed)
  for (const name of failed.filter((one) => !failedThere.includes(one))) {
    const reason = knownFailures[name.split('.').at(-1)!]
    console.log(`${name}: ${reason ?? `FAILS, see ${join(home, 'last-run.log')}`}`)
    if (reason === undefined) process.exitCode = 1
  }
} finally {
  await cluster.close()
  rmSync(directory, { recursive: true })
}
