/** A collection's JSON Schema is a CHECK constraint, named after the schema's hash. */
import { DbError } from '../../base/index.ts'
import { isPlainObject, jsonOf } from '../../encoding/json.ts'
import { invalid } from '../../models/documents/paths.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import { formatJsonb } from '../../sql/types/json/jsonb.ts'
import type { Queryable } from '../client.ts'
import { digest } from './collection-indexes.ts'
import { quoteLiteral } from './model-table.ts'

const constraints = `select conname::text as name, convalidated as validated from pg_catalog.pg_constraint
  where conrelid = pg_catalog.to_regclass($1) and conname ~ '^json_schema_[0-9a-f]{12}$'`

/** The old schema stays in force until the new one has been validated. */
export async function applySchema(db: Queryable, table: string, schema: object | null): Promise<void> {
  if (schema !== null && !isPlainObject(schema)) throw invalid('a schema must be an object or null')
  const text = schema === null ? undefined : formatJsonb(parseJson(jsonOf(schema)))
  const name = text === undefined ? undefined : `json_schema_${digest(text)}`
  const { rows } = await db.query<{ name: string; validated: boolean }>(constraints, [table])
  const alter = (action: string): Promise<unknown> => db.query(`alter table ${table} ${action}`)
  const current = rows.find((row) => row.name === name)
  if (text !== undefined && current === undefined) {
    await db.query('select lattice_document_valid(null, $1)', [text])
    await alter(`add constraint ${name} check (lattice_document_valid(doc, ${quoteLiteral(text)})) not valid`).catch(
      (error) => {
        if (!(error instanceof DbError && error.code === 'duplicate_object')) throw error
      },
    )
  }
  if (text !== undefined && !current?.validated) {
    try {
      await alter(`validate constraint ${name}`)
    } catch (error) {
      // Inside a transaction this fails too, and the rollback removes the constraint.
      await alter(`drop constraint if exists ${name}`).catch(() => {})
      throw error
    }
  }
  for (const old of rows) if (old !== current) await alter(`drop constraint if exists ${old.name}`)
}
