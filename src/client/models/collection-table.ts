/** The table of a collection, whose column `id` follows `_id`. */
import { DbError } from '../../base/index.ts'
import { quoteIdentifier } from '../values/values.ts'
import { digest } from './collection-indexes.ts'
import type { TableDefinition } from './model-table.ts'

const notAnArray = "constraint id_is_not_an_array check (jsonb_typeof(doc -> '_id') <> 'array')"

/** With `bson`, equal numbers of different types are one key. */
function idOf(document: string, bson: boolean): string {
  const id = `${document} -> '_id'`
  return bson ? `coalesce(${id} -> '$numberLong', ${id} -> '$numberDecimal', ${id})` : id
}

/** A stream table cannot have a generated key, so this trigger function computes it. */
export const idFunction = (collection: string): string => `collection_id_${digest(collection)}()`

export function collectionTable(
  name: string,
  bson: boolean,
  isStream: boolean,
): Pick<TableDefinition, 'body' | 'script'> {
  if (!isStream)
    return {
      body: `(doc jsonb not null, id jsonb generated always as (${idOf('doc', bson)}) stored primary key, ${notAnArray})`,
    }
  return {
    body: `(doc jsonb not null, id jsonb primary key, ${notAnArray}) with (replication = 'stream')`,
    script: (create) => `${create};
      create or replace function ${idFunction(name)} returns trigger language plpgsql as $$ begin new.id := ${idOf('new.doc', bson)}; return new; end $$;
      create trigger set_id before insert or update on ${quoteIdentifier(name)} for each row execute function ${idFunction(name)}`,
  }
}

export function requireReplication(name: string, parameters: readonly string[], wanted: string | undefined): void {
  const mode = parameters.find((one) => one.startsWith('replication='))?.split('=')[1] ?? 'consensus'
  if (wanted !== undefined && mode !== wanted)
    throw new DbError('wrong_object_type', `collection "${name}" is a ${mode} table, not a ${wanted} table`, {
      hint: 'Copy its documents to a new collection.',
    })
}
