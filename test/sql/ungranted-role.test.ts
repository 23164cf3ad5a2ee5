/** Crosses every `lattice_*` view and function of the catalog with a role that has no grants. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

/** `denied`: 42501. `allowed`: it succeeds, and shows nothing of the table `secret`. */
type Entry = readonly [outcome: 'denied' | 'allowed', args?: string]

const each = (names: string, entry: Entry): [string, Entry][] =>
  names.split(/\s+/).map((name) => [`lattice_${name}`, entry])

const entries = new Map<string, Entry>([
  ...each(
    'alert_rules alerts capacity_forecast estimate_errors latency_histogram live_queries logs memory metrics metrics_history problems role_usage sstables stalls',
    ['denied'],
  ),
  ...each(
    `archives backup_schedules cluster_activity cluster_statements conflicts hints index_advice jobs lock_waits nodes
    partitions peers quarantine repairs ring slow_queries standby stream_tables subscriptions tombstones`,
    ['allowed'],
  ),
  ...each(
    'drop_hints scrub encryption_status finalize_upgrade rotate_data_key rotate_master_key stream_check stream_join stream_leave',
    ['denied', ''],
  ),
  ...each('backup stream_remove unschedule_backup', ['denied', "'memory://none'"]),
  ...each('restore', ['denied', "'memory://none', '{}'"]),
  ...each('changes chunks', ['denied', "'secret'"]),
  ...each('schedule_backup', ['denied', "'a', '* * * * *', 'memory://none'"]),
  ...each('commit_outcome commit_result', ['denied', `'99-${'0'.repeat(24)}-1-1'`]),
  ...each('cpu_profile', ['denied', '1, 1']),
  ...each('drop_event_database', ['denied', "'secret_local'"]),
  ...each('keep_history', ['denied', '1']),
  ...each('drop_chunks', ['denied', "'secret', '2001-01-01'"]),
  ...each('resolve_conflict', ['denied', "'secret_stream', '{}', 'a'"]),
  ...each('create_graph', ['denied', `'h', '{"vertices": {"V": {"table": "secret_stream"}}}'`]),
  ...each('graph_labels', ['allowed', "'g'"]),
  ...each('cancel_backend', ['allowed', '(select node_id from lattice_cluster_activity limit 1), -1']),
  ...each('cancel_job', ['allowed', '-1']),
  ...each('key_routes', ['allowed', "'select from secret'"]),
  ...each('id stream_position', ['allowed', '']),
  ...each('stream_wait', ['allowed', 'lattice_stream_position()']),
  ...each('document_elements document_key document_single document_text', ['allowed', "'{}', 'a'"]),
  ...each('document_matches document_project document_update document_upsert document_valid', [
    'allowed',
    "'{}', '{}'",
  ]),
  ...each('document_sort_key', ['allowed', "'{}', 'a', true"]),
  ...each('document_evaluate', ['allowed', "'{}', '1'"]),
  ...each('document_stage', ['allowed', `'{}', '{"$set": {}}'`]),
  ...each('document_expiry', ['allowed', `'{}', '{"path": "a", "seconds": 1, "filter": {}}'`]),
  ...each('document_put', ['allowed', "'{}', 'a', '1'"]),
  ...each('document_values', ['allowed', "'{}', 'a', 'distinct'"]),
  ...each('document_order document_words document_id unsubscribe', ['allowed', "'1'"]),
  ...each('document_require_bson live_results', ['allowed', '']),
  ...each('subscribe', ['denied', "'table secret', '{}'"]),
  ...each('live_sync', ['allowed', "'{1}'"]),
  ...each('graph_compare', ['allowed', "'1', '=', '1'"]),
  ...each('graph_sort_key', ['allowed', "'1'"]),
])

let db: Client
before(async () => {
  db = await open(':memory:')
  await db.script(`create table secret (ts timestamptz, v text) with (time_column = 'ts'); insert into secret values ('2000-01-01', 'hunter2');
    create table secret_stream (v text primary key) with (replication = stream); insert into secret_stream values ('hunter2');
    select lattice_create_graph('g', '{"vertices": {"V": {"table": "secret_stream"}}}'); create role nobody`)
  await db.script('set session authorization nobody')
})
after(() => db.close())

async function violations(): Promise<string[]> {
  const { rows } = await db.query(`select relname as name from pg_class where relname like 'lattice\\_%'
    union select proname from pg_proc where proname like 'lattice\\_%' order by 1`)
  const found: string[] = []
  for (const name of rows.map((row) => String(row.name))) {
    const [expected, args] = entries.get(name) ?? []
    if (expected === undefined) {
      found.push(
        `${name} has no entry: add each('${name.slice(8)}', ['denied' or 'allowed', a function's arguments]) to \`entries\` in test/sql/ungranted-role.test.ts`,
      )
      continue
    }
    const outcome = await db.query(`select r::text from ${name}${args === undefined ? '' : `(${args})`} r`).then(
      (result) => (JSON.stringify(result.rows).includes('hunter2') ? 'leaks' : 'allowed'),
      (error) => (error.sqlstate === '42501' ? 'denied' : String(error)),
    )
    if (outcome !== expected) found.push(`${name}: ${outcome}`)
  }
  return found
}

test('each view and function is denied or shows no private row', async () => {
  assert.deepEqual(await violations(), [])
})

test('planted bugs: a view without an entry, and one that leaks', async () => {
  await db.script(`reset session authorization; create view lattice_planted as table secret;
    grant select on lattice_planted to public; set session authorization nobody`)
  assert.match(String(await violations()), /lattice_planted has no entry/)
  entries.set('lattice_planted', ['allowed'])
  assert.ok((await violations()).includes('lattice_planted: leaks'))
})
