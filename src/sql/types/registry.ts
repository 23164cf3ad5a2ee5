/**
 * The built-in types by oid, from the facts of pg_type and the classes of this folder, and factories for users' types.
 *
 * Not here: names in a search path, and types made by users (the catalog keeps those).
 */

import pgRange from '../catalog/data/pg_range.json' with { type: 'json' }
import pgType from '../catalog/data/pg_type.json' with { type: 'json' }
import type { TypeFacts } from './base-type.ts'
import { BoolType } from './bool.ts'
import { catalogCells, columnPositions } from './catalog-table.ts'
import {
  McvListType,
  OpaqueType,
  PseudoType,
  RegType,
  TidType,
  Unsigned64Type,
  UnsupportedType,
  VoidType,
} from './catalog-types.ts'
import { ArrayType, VectorType } from './container/array.ts'
import { MultirangeType } from './container/multirange.ts'
import { RangeType } from './container/range.ts'
import { type CompositeField, CompositeType, RecordType } from './container/record.ts'
import { DateType, IntervalType, TimestampType, TimeType, TimeTzType } from './datetime/datetime-types.ts'
import { CitextType } from './extensions/citext.ts'
import { FloatVectorType } from './extensions/float-vector.ts'
import { HalfVectorType } from './extensions/half-vector.ts'
import { HstoreType } from './extensions/hstore.ts'
import { LtreeType } from './extensions/ltree.ts'
import { JsonbType, JsonType } from './json/json-types.ts'
import { JsonPathType } from './json/jsonpath.ts'
import { InetType, MacType } from './network.ts'
import { FloatType } from './number/floats.ts'
import { Int8Type, SmallIntegerType, UnsignedType } from './number/integers.ts'
import { MoneyType } from './number/money.ts'
import { NumericType } from './number/numeric-type.ts'
import { SnapshotType } from './snapshot.ts'
import { Box2dType } from './spatial/box2d.ts'
import { GeometryType } from './spatial/geometry-type.ts'
import { PointOrBoxType } from './spatial/point-box.ts'
import { BitType } from './string/bit.ts'
import { ByteaType, UuidType } from './string/bytea.ts'
import { ByteCharType, CharType, NameType, TextType, VarcharType } from './string/text.ts'
import { TsQueryType } from './string/tsquery.ts'
import { TsVectorType } from './string/tsvector.ts'
import type { Type } from './type.ts'
import { DomainType, type EnumLabel, EnumType } from './user-types.ts'

const makers: Record<string, (facts: TypeFacts) => Type> = {
  bool: (f) => new BoolType(f),
  int2: (f) => new SmallIntegerType(f, 2),
  int4: (f) => new SmallIntegerType(f, 4),
  int8: (f) => new Int8Type(f),
  oid: (f) => new UnsignedType(f),
  xid: (f) => new UnsignedType(f),
  cid: (f) => new UnsignedType(f),
  xid8: (f) => new Unsigned64Type(f),
  pg_lsn: (f) => new Unsigned64Type(f),
  pg_snapshot: (f) => new SnapshotType(f),
  txid_snapshot: (f) => new SnapshotType(f),
  tid: (f) => new TidType(f),
  float4: (f) => new FloatType(f, true),
  float8: (f) => new FloatType(f, false),
  numeric: (f) => new NumericType(f),
  text: (f) => new TextType(f),
  varchar: (f) => new VarcharType(f),
  bpchar: (f) => new CharType(f),
  name: (f) => new NameType(f),
  char: (f) => new ByteCharType(f),
  cstring: (f) => new TextType(f),
  unknown: (f) => new TextType(f),
  bytea: (f) => new ByteaType(f),
  uuid: (f) => new UuidType(f),
  date: (f) => new DateType(f),
  time: (f) => new TimeType(f),
  timetz: (f) => new TimeTzType(f),
  timestamp: (f) => new TimestampType(f, false),
  timestamptz: (f) => new TimestampType(f, true),
  interval: (f) => new IntervalType(f),
  json: (f) => new JsonType(f),
  jsonb: (f) => new JsonbType(f),
  jsonpath: (f) => new JsonPathType(f),
  bit: (f) => new BitType(f, false),
  varbit: (f) => new BitType(f, true),
  inet: (f) => new InetType(f, false),
  cidr: (f) => new InetType(f, true),
  macaddr: (f) => new MacType(f, 6),
  macaddr8: (f) => new MacType(f, 8),
  int2vector: (f) => new VectorType(f, () => builtinType(21)),
  oidvector: (f) => new VectorType(f, () => builtinType(26)),
  record: (f) => new RecordType(f),
  tsvector: (f) => new TsVectorType(f),
  tsquery: (f) => new TsQueryType(f),
  void: (f) => new VoidType(f),
  pg_mcv_list: (f) => new McvListType(f),
  citext: (f) => new CitextType(f),
  vector: (f) => new FloatVectorType(f),
  halfvec: (f) => new HalfVectorType(f),
  money: (f) => new MoneyType(f),
  point: (f) => new PointOrBoxType(f),
  box: (f) => new PointOrBoxType(f),
  box2d: (f) => new Box2dType(f),
  geometry: (f) => new GeometryType(f),
  geography: (f) => new GeometryType(f),
  hstore: (f) => new HstoreType(f),
  ltree: (f) => new LtreeType(f),
  lquery: (f) => new LtreeType(f),
  ltxtquery: (f) => new LtreeType(f),
}

const opaque = new Set(
  (
    'pg_node_tree pg_ndistinct pg_dependencies aclitem refcursor ' +
    'pg_brin_bloom_summary pg_brin_minmax_multi_summary gtsvector'
  ).split(' '),
)

/** Of each range type: its own oid, that of its bounds, that of its multirange. */
const ranges = pgRange.rows.map((row) => row.split('\t', 3).map(Number))

const columns = (
  'oid typname typlen typtype typcategory typispreferred typdelim typelem typarray typrelid typbasetype typsubscript ' +
  'typmodin typtypmod typnamespace'
).split(' ')

function makeType(facts: TypeFacts, subscript: string, typmod: number): Type {
  const maker = makers[facts.name]
  if (maker !== undefined) return maker(facts)
  if (facts.name.startsWith('reg') && facts.category === 'N') return new RegType(facts)
  if (opaque.has(facts.name)) return new OpaqueType(facts)
  if (subscript === 'array_subscript_handler') return new ArrayType(facts, () => builtinType(facts.element))
  if (facts.kind === 'p') return new PseudoType(facts)
  if (facts.kind === 'd') return new DomainType(facts, builtinType(facts.base), typmod)
  if (facts.kind === 'r') {
    const [, subtype, multirange] = ranges.find(([oid]) => oid === facts.oid)!
    return new RangeType(facts, subtype, multirange, () => builtinType(subtype))
  }
  if (facts.kind === 'm') {
    const [range] = ranges.find(([, , multirange]) => multirange === facts.oid)!
    return new MultirangeType(facts, () => builtinType(range) as RangeType)
  }
  return new UnsupportedType(facts)
}

/** The namespace of a built-in type: pg_catalog's, information_schema's, or what stands for an extension's schema. */
export const builtinTypeNamespace = new Map<number, number>()

function load(): Map<number, Type> {
  const at = columnPositions(pgType, columns)
  const types = new Map<number, Type>()
  const domains: (() => void)[] = []
  for (const row of pgType.rows) {
    const cells = catalogCells(row)
    const cell = (i: number) => cells[at[i]]!
    const number = (i: number) => Number(cell(i))
    const kind = cell(3) as TypeFacts['kind']
    const facts: TypeFacts = {
      oid: number(0),
      name: cell(1),
      length: number(2),
      kind,
      category: cell(4),
      preferred: cell(5) === 't',
      delimiter: cell(6),
      element: number(7),
      array: number(8),
      relation: number(9),
      base: number(10),
    }
    builtinTypeNamespace.set(facts.oid, number(14))
    const add = () => types.set(facts.oid, makeType(facts, cell(11), number(13)))
    // Row types of catalogs get their columns from the catalog, domains need their base first.
    if (kind === 'd') domains.push(add)
    else add()
  }
  loaded = types
  for (const add of domains) add()
  return types
}

let loaded: Map<number, Type> | undefined

/** Built-in types by oid: every row of pg_type; those we cannot hold refuse values by name. */
export const builtinTypes: ReadonlyMap<number, Type> = load()

/** A built-in type that must exist. */
export function builtinType(oid: number): Type {
  return loaded!.get(oid)!
}

const byName = Map.groupBy(builtinTypes.values(), ({ name }) => name)

/** The oid of a type by its typname ("int4", "_text"), or undefined. */
export function builtinTypeNamed(name: string, namespace = 11): number | undefined {
  return byName.get(name)?.find(({ oid }) => builtinTypeNamespace.get(oid) === namespace)?.oid
}

const userFacts = { relation: 0, base: 0, preferred: false, delimiter: ',', length: -1, element: 0, array: 0 }

export function enumType(
  facts: { oid: number; name: string; array: number },
  labels: readonly EnumLabel[],
  uncommitted?: readonly EnumLabel[],
): EnumType {
  return new EnumType({ ...userFacts, ...facts, length: 4, kind: 'e', category: 'E' }, labels, uncommitted)
}

export function domainType(
  facts: { oid: number; name: string; array: number },
  base: Type,
  typmod: number,
): DomainType {
  const inherited = { length: base.length, category: base.category, delimiter: base.delimiter, element: base.element }
  return new DomainType({ ...userFacts, ...inherited, ...facts, base: base.oid, kind: 'd' }, base, typmod)
}

/** A range type of a user's: its values are not counted, whatever they are. */
export function rangeType(
  facts: { oid: number; name: string; array: number },
  multirange: number,
  subtype: () => Type,
): RangeType {
  return new RangeType({ ...userFacts, ...facts, kind: 'r', category: 'R' }, 0, multirange, subtype)
}

export function multirangeType(
  facts: { oid: number; name: string; array: number },
  range: () => RangeType,
): MultirangeType {
  return new MultirangeType({ ...userFacts, ...facts, kind: 'm', category: 'R' }, range)
}

/** @param fields answers the columns; asked on first use. */
export function compositeType(
  facts: { oid: number; name: string; array: number; relation: number },
  fields: () => readonly CompositeField[],
): CompositeType {
  return new CompositeType({ ...userFacts, ...facts, kind: 'c', category: 'C' }, fields)
}

export function arrayTypeOf(facts: { oid: number; name: string }, element: Type): ArrayType {
  const own = { ...userFacts, ...facts, element: element.oid, delimiter: element.delimiter }
  return new ArrayType({ ...own, kind: 'b', category: 'A' }, () => element)
}
