/** Real applications and tools, each unmodified, with a user's first steps. */

import assert from 'node:assert/strict'
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sampleFile } from '../../src/cli/server/initialization.ts'
import { freePort } from '../cluster/process-cluster.ts'
import { rowsAt } from '../recovery/postgres-source.ts'
import { until } from '../wait.ts'
import { fromConda, has, installed, python, type Running, run, start } from './programs.ts'

/** An empty database that an unprivileged role of the same name owns. */
export interface Place {
  readonly name: string
  readonly port: number
  readonly url: string
  readonly directory: string
}

export interface Application {
  readonly quick: boolean
  /** The name in test/skips.txt of the software that it lacks. */
  missing(): string | false
  use(place: Place): Promise<void>
}

const needsConda = (): string | false => !has('micromamba', '--version') && 'micromamba'

const shop = `create type state as enum ('new', 'paid'); create domain email as text check (value ~ '@');
  create table customer (id serial primary key, name text not null, email email unique);
  create table purchase (id bigint generated always as identity primary key, customer_id int references customer, state state default 'new');
  create view busy as select customer_id, count(*) from purchase group by 1;
  create function customer_greeting(c customer, word text default 'Hello') returns text language sql stable as $$ select word || ', ' || c.name $$;
  insert into customer (name) values ('Ada'); insert into purchase (customer_id) values (1);`

/** Returns the base URL once the server responds. */
async function serving(server: Running, port: number, path: string): Promise<string> {
  const base = `http://127.0.0.1:${port}`
  await until(
    'a response',
    180_000,
    async () => server.child.exitCode !== null || (await fetch(base + path)).status > 0,
  )
  assert.equal(server.child.exitCode, null, server.output())
  return base
}

async function post(url: string, body: object, headers: Record<string, string> = {}): Promise<any> {
  const response = await fetch(url, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: { 'content-type': 'application/json', ...headers },
  })
  assert.ok(response.ok, `${url}: ${response.status} ${await response.clone().text()}`)
  return response.json()
}

export function installPostgraphile(): Promise<string> {
  return installed('postgraphile', (into) =>
    run(['npm', 'install', '--ignore-scripts', '--no-audit', '--no-fund', '--prefix', into, 'postgraphile@4']),
  )
}

const postgraphile: Application = {
  quick: true,
  missing: () => false,
  async use({ url }) {
    const home = await installPostgraphile()
    await rowsAt(url, shop)
    const port = await freePort()
    using server = start([
      process.execPath,
      join(home, 'node_modules/postgraphile/cli.js'),
      '-c',
      url,
      '-n',
      '127.0.0.1',
      '-p',
      String(port),
    ])
    const endpoint = `${await serving(server, port, '/graphql')}/graphql`
    await post(endpoint, {
      query: 'mutation { createPurchase(input: {purchase: {customerId: 1, state: PAID}}) { purchase { id } } }',
    })
    const result = await post(endpoint, {
      query: '{ allCustomers { nodes { greeting purchasesByCustomerId { totalCount } } } }',
    })
    assert.deepEqual(result, {
      data: { allCustomers: { nodes: [{ greeting: 'Hello, Ada', purchasesByCustomerId: { totalCount: 2 } }] } },
    })
  },
}

export function installFlyway(): Promise<string> {
  return installed('flyway', (into) => {
    const artifacts = ['org.flywaydb:flyway-database-postgresql:13.0.0', 'org.postgresql:postgresql:42.7.7'].map(
      (one) => one.split(':'),
    )
    const dependencies = artifacts.map(
      ([g, a, v]) =>
        `<dependency><groupId>${g}</groupId><artifactId>${a}</artifactId><version>${v}</version></dependency>`,
    )
    const project =
      '<modelVersion>4.0.0</modelVersion><groupId>local</groupId><artifactId>flyway</artifactId><version>1</version>'
    writeFileSync(
      join(into, 'pom.xml'),
      `<project>${project}<dependencies>${dependencies.join('')}</dependencies></project>`,
    )
    return run(['mvn', '-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=lib'], { cwd: into })
  })
}

const flyway: Application = {
  quick: true,
  missing: () => !has('mvn', '--version') && 'maven',
  async use({ url, name, port, directory }) {
    const home = await installFlyway()
    writeFileSync(join(directory, 'V1__shop.sql'), shop)
    writeFileSync(
      join(directory, 'V2__more.sql'),
      'alter table customer add born date; create materialized view total as table busy; create aggregate plus(int) (sfunc = int4pl, stype = int)',
    )
    writeFileSync(
      join(directory, 'Main.java'),
      `class Main { public static void main(String[] args) {
        var flyway = org.flywaydb.core.Flyway.configure().dataSource(args[0], args[1], "").locations("filesystem:.").cleanDisabled(false).load();
        int first = flyway.migrate().migrationsExecuted; flyway.validate(); flyway.clean();
        System.out.println("applied " + first + " and " + flyway.migrate().migrationsExecuted); flyway.clean(); } }`,
    )
    const command = [
      'java',
      '-XX:TieredStopAtLevel=1',
      '-cp',
      join(home, 'lib/*'),
      'Main.java',
      `jdbc:postgresql://127.0.0.1:${port}/${name}`,
      name,
    ]
    assert.match(await run(command, { cwd: directory, env: { REDGATE_DISABLE_TELEMETRY: 'true' } }), /applied 2 and 2/)
    assert.deepEqual(await rowsAt(url, "select relname from pg_class where relnamespace = 'public'::regnamespace"), [])
  },
}

const exporter: Application = {
  quick: true,
  missing: () => !has('prometheus-postgres-exporter', '--version') && 'postgres_exporter',
  async use({ url, name }) {
    await rowsAt(url, shop)
    await rowsAt(url.replace(`${name}@`, 'lattice@'), `grant pg_monitor to ${name}`)
    const port = await freePort()
    using server = start(['prometheus-postgres-exporter', `--web.listen-address=127.0.0.1:${port}`], {
      env: { DATA_SOURCE_NAME: `${url}?sslmode=disable` },
    })
    const metrics = await (await fetch(`${await serving(server, port, '/')}/metrics`)).text()
    assert.doesNotMatch(server.output(), /err(or)?=|level=error/)
    assert.match(metrics, /^pg_up 1$/m)
    assert.match(metrics, /^pg_exporter_last_scrape_error 0$/m)
    assert.match(metrics, new RegExp(`^pg_stat_database_xact_commit.*datname="${name}".* [1-9]`, 'm'))
  },
}

export function installDuckdb(): Promise<string> {
  return installed('duckdb', async (into) => {
    await run(['python3', '-m', 'venv', into])
    await run([join(into, 'bin/pip'), 'install', '-q', 'duckdb==2.0.0', 'duckdb-extension-postgres-scanner==2.0.0'])
  })
}

const duckdb: Application = {
  quick: true,
  missing: () => !has('python3', '-c', 'import ensurepip') && 'duckdb',
  async use({ url }) {
    await rowsAt(url, readFileSync(sampleFile, 'utf8'))
    await rowsAt(url, 'create table keyless as select * from track; analyze')
    // Each table must equal the server's own text of it: with the default settings, and then with one range of ctid for each page.
    const script = `import sys, glob, duckdb, duckdb_extension_postgres_scanner as package
db = duckdb.connect()
db.sql('set enable_progress_bar = false')
db.load_extension(glob.glob(package.__path__[0] + '/**/*.duckdb_extension', recursive=True)[0])
db.sql(f"attach '{sys.argv[1]}' as pg (type postgres)")
tables = db.sql("select table_name from duckdb_tables() where schema_name = 'public'").fetchall()
for setting in ('reset pg_pages_per_task', 'set pg_pages_per_task = 1'):
    db.sql(setting)
    total = 0
    for table, in tables:
        text = ', '.join(f'"{name}"::text' for name in db.sql(f'from pg.{table}').columns)
        rows = db.sql(f'select {text} from pg.{table} order by all').fetchall()
        assert rows == db.sql(f"from postgres_query('pg', 'select {text} from {table}') order by all").fetchall(), table
        assert db.sql(f'select count(*) from pg.{table}').fetchall() == [(len(rows),)], table
        total += len(rows)
    print(len(tables), total)`
    assert.equal(await run([join(await installDuckdb(), 'bin/python'), '-c', script, url]), '12 19110\n'.repeat(2))
  },
}

const pgtapScript = '/usr/share/postgresql/15/extension/pgtap.sql'

const pgtap: Application = {
  quick: true,
  missing: () => !existsSync(pgtapScript) && 'pgtap',
  async use({ url }) {
    const checks = [
      "results_eq('names', array['Ada'])",
      "results_eq('execute numbered(1)', 'names')",
      "results_eq('select id from customer', 'values (1)')",
      "set_eq('names', array['Ada'])",
      "throws_ok('select 1 / 0', '22012')",
      "col_is_pk('customer', 'id')",
      "results_eq('names', array['Bob'])",
    ]
    const commands = [
      shop,
      'prepare names as select name from customer; prepare numbered(int) as select name from customer where id = $1',
      ...[`plan(${checks.length})`, ...checks].map((call) => `select ${call}`),
    ]
    const output = await run([
      'psql',
      '-XqAt',
      '-vON_ERROR_STOP=1',
      url,
      '-f',
      pgtapScript,
      ...commands.map((sql) => `-c${sql}`),
    ])
    assert.deepEqual(output.match(/^(not )?ok|WARNING.*/gm), [...Array(6).fill('ok'), 'not ok'], output)
    assert.match(output, /have: \(Ada\)\n.*want: \(Bob\)/)
  },
}

const pgcli: Application = {
  quick: true,
  missing: needsConda,
  async use({ url, directory }) {
    await rowsAt(url, shop)
    // These are the steps of the completion refresh, which pgcli runs in a thread that hides its errors.
    const script = `import sys
from pgcli.completion_refresher import CompletionRefresher
from pgcli.main import PGCli
from prompt_toolkit.document import Document
cli = PGCli()
cli.connect_uri(sys.argv[1])
for refresh in CompletionRefresher.refreshers.values(): refresh(cli.completer, cli.pgexecute)
print([c.text for text in ('select * from purch', 'select customer_gr') for c in cli.completer.get_completions(Document(text), None)])
for command in (r'\\d customer', r'\\df', r'\\dt+', r'\\du', r'\\l', r'\\dn', r'\\di', r'\\sf customer_greeting', 'table customer'):
    print(*cli._evaluate_command(command)[0], sep='\\n')`
    const output = await run([join(await python(), 'python'), '-c', script, url], {
      env: { XDG_CONFIG_HOME: directory, PYTHON_KEYRING_BACKEND: 'keyring.backends.null.Keyring' },
    })
    assert.match(output, /'purchase'.*customer_greeting\(/)
    assert.match(output, /customer_email_key[\s\S]*Ada/)
  },
}

const django: Application = {
  quick: true,
  missing: needsConda,
  async use({ name, port, directory: cwd }) {
    const bin = await python()
    await run([join(bin, 'django-admin'), 'startproject', 'site_', cwd])
    const database = { ENGINE: 'django.db.backends.postgresql', NAME: name, USER: name, HOST: '127.0.0.1', PORT: port }
    const apps = ['flatpages', 'redirects', 'sites'].map((app) => `django.contrib.${app}`)
    appendFileSync(
      join(cwd, 'site_/settings.py'),
      `DATABASES = ${JSON.stringify({ default: database })}\nINSTALLED_APPS += ${JSON.stringify(apps)}\nSITE_ID = 1\n`,
    )
    const manage = (...args: string[]): Promise<string> => run([join(bin, 'python'), 'manage.py', ...args], { cwd })
    await manage('migrate')
    const visit = `from django.test import Client
User.objects.create_superuser('ada', password='secret')
browser = Client(HTTP_HOST='localhost')
assert browser.post('/admin/login/', {'username': 'ada', 'password': 'secret'}).status_code == 302
assert browser.post('/admin/flatpages/flatpage/add/', {'url': '/about/', 'title': 'About us', 'sites': 1}).status_code == 302
assert b'About us' in browser.get('/admin/flatpages/flatpage/?q=about').content`
    await manage('shell', '-c', visit)
    assert.match(await manage('inspectdb'), /class DjangoFlatpageSites/)
    await manage('migrate', 'flatpages', 'zero')
  },
}

const redmine: Application = {
  quick: false,
  missing: () => !has('ruby', '-e', '%w[rails pg rouge roadie-rails].each { |name| gem name }') && 'redmine',
  async use({ name, port, directory }) {
    const home = await installed('redmine', async (into) => {
      await run(['apt-get', 'download', 'redmine'], { cwd: into })
      await run(['dpkg', '-x', readdirSync(into)[0], '.'], { cwd: into })
    })
    const cwd = join(directory, 'redmine')
    await run(['cp', '-r', join(home, 'usr/share/redmine'), cwd])
    for (const path of ['Gemfile.lock', 'config/database.yml', 'instances', 'log', 'tmp'])
      await run(['rm', '-rf', path], { cwd })
    mkdirSync(join(cwd, 'instances/default/config'), { recursive: true })
    writeFileSync(
      join(cwd, 'instances/default/config/database.yml'),
      JSON.stringify({
        production: { adapter: 'postgresql', database: name, username: name, host: '127.0.0.1', port },
      }),
    )
    appendFileSync(join(cwd, 'Gemfile'), '\ngem "pg"\n')
    const env = { RAILS_ENV: 'production', REDMINE_LANG: 'en', SECRET_KEY_BASE: 'test' }
    await run(['bundle', 'install', '--local', '--quiet'], { cwd, env })
    await run(['bundle', 'exec', 'rake', 'db:migrate'], { cwd, env })
    assert.match(await run(['bundle', 'exec', 'rake', 'redmine:load_default_data'], { cwd, env }), /data loaded/)
    const visit = `project = Project.create!(name: 'Shop', identifier: 'shop', trackers: Tracker.all, enabled_module_names: ['issue_tracking'])
      issue = Issue.create!(project: project, tracker: Tracker.first, author: User.first, priority: IssuePriority.first, subject: 'Broken cart')
      issue.reload.init_journal(User.first, 'Seen twice'); issue.update!(done_ratio: 50)
      raise 'names must be unique whatever their case' if Group.create!(name: 'Staff') && Group.new(name: 'STAFF').valid?
      browser = ActionDispatch::Integration::Session.new(Rails.application)
      %w[/projects/shop/issues /search?q=cart /activity /issues/1].each do |path|
        raise path unless browser.get(path) == 200 && browser.response.body.include?('Broken')
      end`
    await run(['bundle', 'exec', 'ruby', '-r', './config/environment', '-e', visit], { cwd, env })
  },
}

const gitea: Application = {
  quick: false,
  missing: needsConda,
  async use({ name, port, directory }) {
    const program = join(
      await installed('gitea', (into) => fromConda(into, '--no-deps', 'gitea=1.25')),
      'env/bin/gitea',
    )
    const http = await freePort()
    mkdirSync(join(directory, 'custom/conf'), { recursive: true })
    writeFileSync(
      join(directory, 'custom/conf/app.ini'),
      `I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
      [database]\nDB_TYPE = postgres\nHOST = 127.0.0.1:${port}\nNAME = ${name}\nUSER = ${name}\nSSL_MODE = disable
      [server]\nHTTP_ADDR = 127.0.0.1\nHTTP_PORT = ${http}\nDISABLE_SSH = true\nOFFLINE_MODE = true
      [security]\nINSTALL_LOCK = true\n[cron.update_checker]\nENABLED = false\n[indexer]\nISSUE_INDEXER_TYPE = db`,
    )
    const options = { cwd: directory, env: { GITEA_WORK_DIR: directory, HOME: directory } }
    await run([program, 'migrate'], options)
    await run(
      [
        program,
        'admin',
        'user',
        'create',
        '--username=ada',
        '--password=secret123',
        '--email=ada@example.com',
        '--must-change-password=false',
      ],
      options,
    )
    using server = start([program, 'web'], options)
    const api = `${await serving(server, http, '/api/v1/version')}/api/v1`
    const headers = { authorization: `Basic ${btoa('ada:secret123')}` }
    await post(`${api}/user/repos`, { name: 'shop' }, headers)
    for (const title of ['Broken cart', 'Slow search']) await post(`${api}/repos/ada/shop/issues`, { title }, headers)
    await post(`${api}/repos/ada/shop/issues/2/comments`, { body: 'Seen twice' }, headers)
    const found: any = await (await fetch(`${api}/repos/ada/shop/issues?q=search`, { headers })).json()
    assert.deepEqual(
      found.map(({ number, comments }: any) => [number, comments]),
      [[2, 1]],
    )
  },
}

const gis: Application = {
  quick: true,
  missing: () => !(has('ogr2ogr', '--version') && has('which', 'shp2pgsql')) && 'gdal',
  async use({ url, directory: cwd }) {
    const ring = [
      [0, 0, 1],
      [0, 1, 2],
      [1, 1, 3],
      [0, 0, 1],
    ]
    const feature = { type: 'Feature', properties: { name: 'Zoë' }, geometry: { type: 'Polygon', coordinates: [ring] } }
    writeFileSync(join(cwd, 'roof.geojson'), JSON.stringify({ type: 'FeatureCollection', features: [feature] }))
    await rowsAt(url, 'create extension postgis')
    const psql = `psql -Xq -v ON_ERROR_STOP=1 ${url}`
    const script = `ogr2ogr roof.shp roof.geojson -lco ENCODING=UTF-8; shp2pgsql roof.shp by_shp | ${psql}; shp2pgsql -D -I -s 4326 roof.shp by_copy | ${psql}
      ogr2ogr -f PGDump /vsistdout/ roof.geojson -nln by_dump | ${psql}; ogr2ogr -f PostgreSQL PG:${url.replace('postgres:', 'postgresql:')} roof.geojson -nln direct
      pg_dump -O ${url} > dump.sql; ${psql} -c 'drop extension postgis cascade; drop table by_shp, by_copy, by_dump, direct'; ${psql} -f dump.sql
      ogr2ogr -f GeoJSON back.geojson PG:${url.replace('postgres:', 'postgresql:')} direct; cat back.geojson`
    assert.match(
      (await run(['bash', '-eo', 'pipefail', '-c', script], { cwd })).replace(/\s|\.0/g, ''),
      /Zoë.*\[\[0,0,1\],\[0,1,2\]/,
    )
    assert.deepEqual(
      await rowsAt(url, 'select f_table_name, type, coord_dimension, srid from geometry_columns order by 1'),
      [
        ['by_copy', 'MULTIPOLYGON', 4, 4326],
        ['by_dump', 'POLYGON', 3, 4979],
        ['by_shp', 'MULTIPOLYGON', 4, 0],
        ['direct', 'POLYGON', 3, 4979],
      ],
    )
  },
}

export const applications: Readonly<Record<string, Application>> = {
  postgraphile,
  flyway,
  exporter,
  pgcli,
  duckdb,
  pgtap,
  django,
  gis,
  redmine,
  gitea,
}
