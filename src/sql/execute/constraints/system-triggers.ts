/**
 * PostgreSQL's own trigger functions: those that keep a tsvector column as texts beside it are,
 *
 *   … BEFORE INSERT OR UPDATE … EXECUTE FUNCTION tsvector_update_trigger(found, 'pg_catalog.english', title, body)
 *
 * where an UPDATE that assigns none of the texts leaves the column alone, and suppress_redundant_updates_trigger, which
 * leaves out rows that would be written as they are.
 *
 * Not here: triggers of users (triggers.ts).
 */
import { DbError } from '../../../base/index.ts'
import { textsVector } from '../../text-search/vector.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { plainContext, type TypeContext, type Value } from '../../types/type.ts'
import type { TriggerCall } from './triggers.ts'

const tsvectorOid = 3614
const regconfigOid = 3734
const textual = new Set([25, 1042, 1043])

/** @param assigned the columns of an UPDATE's SET */
type SystemTrigger = (call: TriggerCall, context: TypeContext, assigned?: readonly number[]) => SqlRecord | null

/** @param byColumn whether the configuration is in a column, too */
function keepVector(byColumn: boolean): SystemTrigger {
  return ({ trigger, event, old, new: row, rowType, table }, context, assigned) => {
    const fail = (what: string) => new DbError('trigger_protocol_violated', `tsvector_update_trigger: ${what}`)
    if (!trigger.perRow) throw fail('must be fired for row')
    if (trigger.timing !== 'before') throw fail('must be fired BEFORE event')
    if (row === null || event === 'delete') throw fail('must be fired for INSERT or UPDATE')
    const [target, configuration, ...sources] = trigger.args
    if (sources.length === 0) throw fail('arguments must be tsvector_field, ts_config, text_field1, ...)')
    const { fields } = rowType
    const place = (name: string, what: string, fits: (type: number) => boolean, wanted: string) => {
      const at = fields.findIndex((f) => f.name === name)
      if (at < 0) throw new DbError('undefined_column', `${what} "${name}" does not exist`)
      if (!fits(fields[at].type.oid))
        throw new DbError('datatype_mismatch', `column "${name}" is not of ${wanted} type`)
      return at
    }
    const at = place(target, 'tsvector column', (t) => t === tsvectorOid, 'tsvector')
    let config: number | null
    if (byColumn) {
      config = row.values[place(configuration, 'configuration column', (t) => t === regconfigOid, 'regconfig')]
      if (config === null)
        throw new DbError('null_value_not_allowed', `configuration column "${configuration}" must not be null`)
    } else {
      if (!configuration.includes('.'))
        throw new DbError(
          'invalid_parameter_value',
          `text search configuration name "${configuration}" must be schema-qualified`,
        )
      config = context.names.lookup('regconfig', configuration)
    }
    const read = sources.map((name) => place(name, 'column', (t) => textual.has(t), 'a character'))
    const isAssigned = assigned?.some((n) => sources.includes(table.columns[n - 1].name))
    if (old !== null && !isAssigned && read.every((i) => old.values[i] === row.values[i])) return row
    const values = [...row.values]
    values[at] = textsVector(
      config!,
      read.flatMap((i) => row.values[i] ?? []),
      context,
    )
    return new SqlRecord(row.types, values, row.names)
  }
}

const suppressRedundant: SystemTrigger = ({ trigger, event, old, new: row }, context) => {
  const fail = (what: string) =>
    new DbError('trigger_protocol_violated', `suppress_redundant_updates_trigger: must be called ${what}`)
  if (event !== 'update') throw fail('on update')
  if (trigger.timing !== 'before') throw fail('before update')
  if (!trigger.perRow || old === null || row === null) throw fail('for each row')
  // Values may be equal and look different: 2.5 and 2.50 are.
  const plain = plainContext(context)
  const text = (value: Value, i: number) => (value === null ? null : row.types[i].format(value, plain))
  return row.values.every((v, i) => text(v, i) === text(old.values[i], i)) ? null : row
}

/** By the function's object id. */
export const systemTriggers: ReadonlyMap<number, SystemTrigger> = new Map([
  [3752, keepVector(false)],
  [3753, keepVector(true)],
  [1291, suppressRedundant],
])
