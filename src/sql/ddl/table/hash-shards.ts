/** `WITH (shards = N)`: shorthand for PARTITION BY HASH and its N partitions. Only `sharding = 'hash'` is stored. */
import type { CreateStmt, Node } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { parse } from '../../parse/parser.ts'
import { optionText } from '../storage-parameters.ts'

const maxShards = 64
const maxNameBytes = 63

const statement = (text: string): CreateStmt => (parse(text)[0].node as { CreateStmt: CreateStmt }).CreateStmt
const optionName = (option: Node): string | undefined => ('DefElem' in option ? option.DefElem.defname : undefined)

/** Returns the statements that a CREATE TABLE stands for: the table's, then its shards'. */
export function expandShards(node: CreateStmt): CreateStmt[] {
  const options = node.options ?? []
  const given = options.find((option) => optionName(option) === 'shards')
  if (given === undefined || !('DefElem' in given)) return [node]
  const count = Number(optionText(given.DefElem.arg))
  if (!Number.isInteger(count) || count < 2 || count > maxShards)
    throw new DbError('invalid_parameter_value', 'invalid value for option "shards"', {
      detail: `Valid values are between "2" and "${maxShards}".`,
    })
  const template = statement("create table t () partition by hash (k) with (sharding = 'hash')")
  const partspec = node.partspec ?? { ...template.partspec, partParams: [{ PartitionElem: { name: shardKey(node) } }] }
  const rest = options.filter((option) => option !== given)
  const sharding = rest.some((option) => optionName(option) === 'sharding') ? [] : template.options!
  const shards = Array.from({ length: count }, (_, i): CreateStmt => {
    const shard = statement(`create table s partition of t for values with (modulus ${count}, remainder ${i})`)
    const relname = shardName(node.relation!.relname!, i)
    return { ...shard, relation: { ...node.relation, relname }, inhRelations: [{ RangeVar: node.relation! }] }
  })
  return [{ ...node, partspec, options: [...rest, ...sharding] }, ...shards]
}

/** The first column of the primary key. */
function shardKey({ tableElts = [] }: CreateStmt): string {
  const isKey = (node: Node): boolean => 'Constraint' in node && node.Constraint.contype === 'CONSTR_PRIMARY'
  for (const element of tableElts) {
    if ('ColumnDef' in element && element.ColumnDef.constraints?.some(isKey)) return element.ColumnDef.colname!
    const first = 'Constraint' in element && isKey(element) ? element.Constraint.keys?.[0] : undefined
    if (first !== undefined && 'String' in first) return first.String.sval!
  }
  throw new DbError('invalid_table_definition', 'a table with shards needs a shard key', {
    hint: 'Give it a primary key, or name the key with PARTITION BY HASH (…).',
  })
}

function shardName(table: string, shard: number): string {
  const characters = [...table]
  while (Buffer.byteLength(`${characters.join('')}_${shard}`) > maxNameBytes) characters.pop()
  return `${characters.join('')}_${shard}`
}
