/**
 * What the reference pages take from the code: each block is a table or a list between two marks in a page.
 *
 *   <!-- from the code: metrics -->
 *   …
 *   <!-- end -->
 *
 * Not here: comparing and writing the pages (reference.test.ts), what is written by hand around the blocks.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { open } from '../../../src/client/index.ts'
import { metricDescriptions } from '../../../src/monitoring/metric-names.ts'
import { checkConfig } from '../../../src/node/config/config.ts'
import { planWays } from '../../../src/sql/bind/context.ts'
import { systemRelations } from '../../../src/sql/catalog/system-schema.ts'
import { Settings, settingFacts } from '../../../src/sql/session/settings/settings.ts'
import { registerSystemCatalogs } from '../../../src/sql/system/views/index.ts'
import { openApi } from '../../../src/wire/http/openapi.ts'
import { features, has, modes } from '../modes/features.ts'

// Registers the table methods.
await (await open(':memory:')).close()

export const root = join(import.meta.dirname, '../../..')
const read = (path: string) => readFileSync(join(root, path), 'utf8')

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.map((c) => c.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n')
}

const code = (text: string) => (text === '' ? '' : `\`${text}\``)

// ---- settings

const settings = new Settings(() => {})

/** Also the category that pg_settings shows. */
const ours = 'LatticeDB'

function ownSettings(): string {
  const rows = [...settingFacts.values()]
    .filter((f) => f.category === ours)
    .map((f) => {
      const listed = f.type === 'bool' ? ['on', 'off'] : f.values
      const range = listed?.join(', ') || `${f.min} to ${f.max}${f.unit === null ? '' : ` ${f.unit}`}`
      const scope = f.context === 'sighup' ? ' Cluster-wide.' : ''
      return [code(f.name), code(settings.show(f.name)), f.type === 'string' ? 'text' : range, f.description + scope]
    })
  return table(['Setting', 'Default', 'Values', 'Meaning'], rows)
}

const onlyEnglish = 'A conversion that needs a locale other than C or en_US raises 0A000'

/** PostgreSQL's settings that do something here, and what they do where that is not all that they do there. */
const effective: Readonly<Record<string, string>> = {
  autovacuum: 'Automatic ANALYZE, which waits up to a minute for large changes to end. Set with ALTER SYSTEM',
  autovacuum_analyze_threshold: 'Set with ALTER SYSTEM',
  autovacuum_analyze_scale_factor: 'Set with ALTER SYSTEM',
  application_name: '',
  bytea_output: '',
  check_function_bodies: '',
  client_encoding: 'UTF8 only; SQL_ASCII is an alias',
  client_min_messages: '',
  DateStyle: '',
  default_text_search_config: 'Some languages are not supported',
  default_transaction_deferrable: 'No transaction waits for a safe snapshot',
  default_transaction_isolation: '`read uncommitted` acts as `read committed`',
  default_transaction_read_only: '',
  escape_string_warning: '',
  extra_float_digits: '',
  idle_in_transaction_session_timeout: '',
  idle_session_timeout: '',
  IntervalStyle: '',
  lc_monetary: onlyEnglish,
  lc_numeric: onlyEnglish,
  lc_time: onlyEnglish,
  lock_timeout: '',
  max_replication_slots: 'For the whole cluster; cannot be changed',
  'pg_stat_statements.max': '',
  'pg_stat_statements.track': '`top` or `none`: statements inside functions are not tracked',
  'pg_stat_statements.track_utility': '',
  'pg_trgm.similarity_threshold': '',
  'pg_trgm.strict_word_similarity_threshold': '',
  'pg_trgm.word_similarity_threshold': '',
  quote_all_identifiers: 'Not in EXPLAIN or messages',
  row_security: '',
  synchronize_seqscans: 'Only identifies an older pg_dump',
  restrict_nonsystem_relation_kind:
    'The value that pg_dump sets selects the [catalog for dumps](../../COMPAT.md#dumps). It restricts nothing',
  search_path: '',
  session_replication_role: '`replica` selects triggers and rules, and turns foreign keys off',
  standard_conforming_strings: 'With `off`, a routine whose plain strings have backslashes raises 0A000',
  statement_timeout: '',
  TimeZone: '',
  wal_sender_timeout: '',
  work_mem: 'Memory for a sort or hash table before it spills to disk',
  hash_mem_multiplier:
    'The hash table of a join, a grouping or DISTINCT may take this many times `work_mem`, while memory is plentiful',
  ...Object.fromEntries(planWays.map((way) => [`enable_${way}`, '`off` adds 1e10 to the cost'])),
}

function effectiveSettings(): string {
  const withDefault = (name: string): string =>
    settings.show(name) === '' ? code(name) : `${code(name)} (${code(settings.show(name))})`
  const byNote = Map.groupBy(Object.keys(effective), (name) => effective[name])
  const rows = [...byNote].map(([note, names]) => [names.map(withDefault).join(', '), note])
  return table(['Settings and their defaults', 'Notes'], rows)
}

/** Names of settings that are in the tables. */
export function documentedSettings(): Set<string> {
  const own = [...settingFacts.values()].filter((f) => f.category === ours).map((f) => f.name)
  return new Set([...own, ...Object.keys(effective)].map((name) => name.toLowerCase()))
}

/** Keys of a node's configuration with the comment above each, as config.ts has them. */
function configuration(): string {
  const source = read('src/node/config/config.ts')
  const body = source.slice(source.indexOf('const schema = '), source.indexOf('export type ConfigInput'))
  const defaults = checkConfig({ data: 'DIRECTORY' }, 'the reference') as unknown as Record<string, any>
  const said = ['pg', 'http', 'locality', 'join', 'data', 'socket', 'peer', 'advertise', 'tls', 'peerTls', 'nodeId']
  const addresses: Record<string, string> = { pg: '127.0.0.1:7432', http: '127.0.0.1:7480' }
  const rows = [...body.matchAll(/(?: {2}\/\*\* (.*?) \*\/\n)?^ {2}(\w+): /gm)].map(([, comment = '', key]) => {
    const value = said.includes(key) ? (addresses[key] ?? '') : (JSON.stringify(defaults[key]) ?? '')
    return [code(key), code(value), comment.replaceAll('../../../docs/', '../../docs/')]
  })
  return table(['Key', 'Default', 'Meaning'], rows)
}

// ---- metrics, system relations

function metrics(): string {
  const source = ['node', 'diagnostics', 'at-rest', 'quorum', 'stream', 'backup', 'standby', 'cluster']
    .map((name) => read(`src/node/metrics/${name}-metrics.ts`))
    .join('')
  const calls = source.matchAll(
    /metrics\.(counter|gauges?|histogram)\(\s*'(\w+)',\s*'((?:[^'\\]|\\.)*)',\s*(?:'(\w+)',)?/g,
  )
  const rows = [...calls].map(([, kind, name, help, label]) => [
    code(label === undefined ? name : `${name}{${label}}`),
    kind === 'gauges' ? 'gauge' : kind,
    help,
  ])
  return table(['Metric', 'Type', 'Description'], rows)
}

function ownViews(): string {
  registerSystemCatalogs()
  const live = [...systemRelations()].filter((r) => r.rows !== undefined && !r.stable)
  const names = live.map((r) => r.descriptor.name).filter((name) => name.startsWith('lattice_'))
  return names.sort().map(code).join(', ')
}

// ---- HTTP

function pages(): string {
  const head = read('src/node/http/http-server.ts') + read('src/node/http/http-pages.ts')
  const rows = [...head.matchAll(/^ \* {3}(GET|POST) +(\S+) {2,}(.*)$/gm)].map(([, method, path, what]) => [
    code(`${method} ${path}`),
    what,
  ])
  return table(['Request', 'Response'], rows)
}

function eventRoutes(): string {
  const rows = Object.entries(openApi.paths).flatMap(([path, methods]) =>
    Object.entries(methods as Record<string, { readonly summary?: string }>).map(([method, { summary = '' }]) => [
      code(`${method.toUpperCase()} ${path}`),
      summary,
    ]),
  )
  return table(['Request', 'Description'], rows)
}

// ---- command line

/** The commands that `lattice --help` lists, so that none can be missed. */
export function commandNames(): string[] {
  const env = { ...process.env, NO_COLOR: '1' }
  const { stdout } = spawnSync(process.execPath, [join(root, 'src/cli/main.ts'), '--help'], { encoding: 'utf8', env })
  const names = [...stdout.split('Commands:')[1].matchAll(/^ {2}(\w+)/gm)].map(([, name]) => name)
  return names.filter((name) => name !== 'help')
}

/** An option or argument of a help text, with its choices if it has any. */
function helpEntry(entry: string): string {
  const name = /--[\w-]+|^\w+/.exec(
    entry
      .trim()
      .split(/ {2}/)[0]
      .replace(/^-\w, /, ''),
  )![0]
  const choices = /\(choices:([^)]*)\)/.exec(entry)?.[1].match(/[\w-]+/g)
  const label = name.startsWith('--') ? name : name.toUpperCase()
  return choices ? `${code(label)} (${choices.join(', ')})` : code(label)
}

function commands(): string {
  const rows = commandNames().map((name) => {
    const { stdout } = spawnSync(process.execPath, [join(root, 'src/cli/main.ts'), name, '--help'], {
      encoding: 'utf8',
      env: { ...process.env, NO_COLOR: '1', NODE_NO_WARNINGS: '1' },
    })
    const [, purpose, ...sections] = stdout.trim().split('\n\n')
    const parts = sections.flatMap((section) => {
      const [title, ...entries] = section.split(/\n {2}(?=\S)/)
      const listed = entries.filter((entry) => !/^(-h,|help )/.test(entry))
      return listed.map(title === 'Commands:' ? (entry) => code(entry.split(' ')[0]) : helpEntry)
    })
    return [code(name), purpose.replaceAll('\n', ' '), parts.join(', ')]
  })
  return table(['Command', 'Purpose', 'Subcommands, arguments and options'], rows)
}

export const blocks: Readonly<Record<string, () => string>> = {
  'own settings': ownSettings,
  'effective settings': effectiveSettings,
  configuration,
  metrics,
  'sampled metrics': () =>
    table(
      ['Name', 'Description'],
      Object.entries(metricDescriptions).map(([name, text]) => [code(name), text]),
    ),
  'own views': ownViews,
  'table modes': () =>
    table(
      ['Feature', ...Object.keys(modes)],
      Object.entries(features).map(([capability, [title]]) => [
        title,
        ...Object.keys(modes).map((mode) => (has(mode, capability) ? 'Yes' : 'No')),
      ]),
    ),
  pages,
  'event routes': eventRoutes,
  commands,
}
