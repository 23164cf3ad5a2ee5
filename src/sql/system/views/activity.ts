/** The session's prepared statements and cursors, the available extensions, and statistics views whose counters are all NULL. */

import { hideSecrets } from '../../../monitoring/statement-masking.ts'
import { extensions } from '../../catalog/extensions.ts'
import type { CatalogAccess } from '../../session/contexts.ts'
import type { Cursor } from '../../session/portals/cursor.ts'
import { statementImage } from '../../session/statements/deferred-statement.ts'
import { arrayOf } from '../../types/container/array.ts'
import { type Cells, define } from './relation.ts'
import { relationsOf } from './views.ts'

const microsTo2000 = 946_684_800_000_000

function* tables(s: CatalogAccess, kinds: string): Iterable<Cells> {
  for (const { r, schema } of relationsOf(s, kinds)) yield { relid: r.oid, schemaname: schema, relname: r.name }
}

function* indexes(s: CatalogAccess): Iterable<Cells> {
  for (const { r, schema } of relationsOf(s, 'i')) {
    const table = s.catalog.relationOf(r.index!.table)
    yield { relid: table.oid, indexrelid: r.oid, schemaname: schema, relname: table.name, indexrelname: r.name }
  }
}

function defineUncounted(): void {
  for (const scope of ['all', 'user']) {
    define(`pg_stat_xact_${scope}_tables`, (s) => tables(s, 'rm'), 'live')
    define(`pg_statio_${scope}_tables`, (s) => tables(s, 'rm'), 'live')
    define(`pg_statio_${scope}_sequences`, (s) => tables(s, 'S'), 'live')
    define(`pg_statio_${scope}_indexes`, indexes, 'live')
  }
  define('pg_stat_wal', () => [{}], 'live')
  // There is no checkpointer or background writer, so each has done nothing. postgres_exporter rejects NULL here.
  const idle =
    `checkpoints_timed checkpoints_req checkpoint_write_time checkpoint_sync_time buffers_checkpoint buffers_clean
    maxwritten_clean buffers_backend buffers_backend_fsync buffers_alloc`
      .split(/\s+/)
      .map((column) => [column, 0])
  define(
    'pg_stat_bgwriter',
    (s) => [{ ...Object.fromEntries(idle), stats_reset: s.database.startedMicros - microsTo2000 }],
    'live',
  )
  define(
    'pg_stat_database_conflicts',
    (s) => Array.from(s.catalog.databases(), (d) => ({ datid: d.oid, datname: d.name })),
    'live',
  )
}

function defineExtensions(): void {
  define(
    'pg_available_extensions',
    function* (s) {
      for (const [name, { version, comment }] of extensions) {
        const installed = name === 'plpgsql' || s.catalog.extensionNamed(name) !== undefined ? version : null
        yield { name, default_version: version, installed_version: installed, comment }
      }
    },
    'live',
  )
  define(
    'pg_available_extension_versions',
    function* (s) {
      for (const [name, { version, comment }] of extensions) {
        yield {
          name,
          version,
          installed: name === 'plpgsql' || s.catalog.extensionNamed(name) !== undefined,
          superuser: false,
          trusted: true,
          relocatable: name !== 'plpgsql',
          schema: null,
          requires: null,
          comment,
        }
      }
    },
    'live',
  )
}

export function defineActivity(): void {
  defineUncounted()
  defineExtensions()
  define(
    'pg_prepared_statements',
    function* (s) {
      for (const [name, p] of s.statements) {
        if (name === '') continue
        const { source, types, micros = s.startedMicros } = statementImage(p)
        yield {
          name,
          statement: hideSecrets(source ?? p.text),
          prepare_time: micros - microsTo2000,
          parameter_types: arrayOf(2206, [...types]),
          from_sql: source !== undefined,
        }
      }
    },
    'live',
  )
  define(
    'pg_cursors',
    function* (s) {
      for (const [name, portal] of s.portals) {
        const cursor = portal as Cursor
        if (cursor.declaredMicros === undefined) continue
        yield {
          name,
          statement: hideSecrets(cursor.text),
          is_holdable: cursor.held,
          is_binary: false,
          is_scrollable: cursor.scroll,
          creation_time: cursor.declaredMicros,
        }
      }
    },
    'live',
  )
}
