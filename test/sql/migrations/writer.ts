/** Draws names, types, values and expressions that fit a schema. */
import type { Draw } from '../differential/random.ts'
import { bare, hasDerivedName, type Schema, type SchemaObject } from './schema.ts'
import { extensionTypeValues, literal, typeName, typeValues } from './type-values.ts'

/** Thrown when the schema has no object for a form. The caller draws another form. */
export const unavailable = Symbol('unavailable')

/** A kind of step, with its relative frequency. */
export type Form = readonly [weight: number, write: (w: Writer) => string]

const internalNames: Readonly<Record<string, string>> = {
  boolean: 'bool',
  smallint: 'int2',
  bigint: 'int8',
  real: 'float4',
  'double precision': 'float8',
  'character varying': 'varchar',
  character: 'bpchar',
  '"char"': 'char',
  '"bit"': 'bit',
  'bit varying': 'varbit',
  'time without time zone': 'time',
  'time with time zone': 'timetz',
  'timestamp without time zone': 'timestamp',
  'timestamp with time zone': 'timestamptz',
}
const samples: typeof typeValues = Object.assign({}, typeValues, ...Object.values(extensionTypeValues))
const commonTypes = [
  'text',
  'bigint',
  'numeric(8,2)',
  'varchar(30)',
  'timestamp',
  'timestamptz',
  'regclass',
  'integer[]',
]
const quoted = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`

export class Writer {
  readonly draw: Draw
  schema: Schema
  #names = 0

  constructor(draw: Draw, schema: Schema) {
    this.draw = draw
    this.schema = schema
  }

  of<T>(items: readonly T[]): T {
    if (items.length === 0) throw unavailable
    return this.draw.of(items)
  }

  /** Returns one of the alternatives that are available. */
  either(...choices: (string | (() => string))[]): string {
    for (;;) {
      const choice = this.of(choices)
      try {
        return typeof choice === 'string' ? choice : choice()
      } catch (error) {
        if (error !== unavailable) throw error
        choices.splice(choices.indexOf(choice), 1)
      }
    }
  }

  maybe(text: string, share = 0.5): string {
    return this.draw.chance(share) ? text : ''
  }

  number(): number {
    return this.draw.below(9)
  }

  name(letter: string): string {
    return `${letter}${++this.#names}`
  }

  /** Returns a new qualified name, unless there are `most` objects of the kinds. Few objects meet more often. */
  newObject(letter: string, kinds: string, most: number): string {
    if (this.schema.all(kinds).length >= most) throw unavailable
    return `${this.object('schema')}.${this.name(letter)}`
  }

  /** Columns share a few names, so that a name returns with another meaning. */
  columnName(relation: string): string {
    const taken = this.schema.all('column', relation).map(({ name }) => name)
    return this.of([...'abcdefg', 'id'].filter((name) => !taken.includes(name)))
  }

  object(kinds: string, parent?: string): string {
    return this.of(this.schema.all(kinds, parent).filter((o) => !hasDerivedName(o))).name
  }

  table(): string {
    return this.object('r p')
  }

  relation(): string {
    return this.object(this.draw.chance(0.5) ? 'r p' : 'r p v m')
  }

  /** Omits the columns that sequences fill, whose values depend on the order of rows. */
  columns(relation: string): SchemaObject[] {
    return this.schema.all('column', relation).filter(({ name }) => !name.startsWith('n'))
  }

  column(relation: string, type?: string): SchemaObject {
    return this.of(this.columns(relation).filter((c) => type === undefined || c.type === type))
  }

  /** Each sequence has its own range, and comparisons ignore the position within it (`maskSequences`). */
  sequenceStart(): number {
    return 700_000_000 + 100_000 * this.draw.below(1000)
  }

  type(): string {
    const userType = () => this.object('enum domain c range') + this.maybe('[]', 0.15)
    return this.either(
      'integer',
      'integer',
      () => this.of(commonTypes),
      () => typeName(this.of(Object.keys(typeValues))) + this.maybe('[]', 0.15),
      () => `public.${this.of(Object.keys(extensionTypeValues[this.object('extension')]))}`,
      userType,
      () => (this.draw.chance(0.15) ? this.table() : userType()),
    )
  }

  /** Returns a value in the text form of its type. */
  text(type: string): string {
    if (type.endsWith('[]')) return `{${quoted(this.text(type.slice(0, -2)))}}`
    if (/^(integer|numeric\(.*)$/.test(type)) return String(this.number())
    if (type === 'regclass') return this.table().replace('public.', '')
    if (type === 'regtype') return this.either('integer', () => this.object('enum domain c'))
    const own = this.schema.named(type)
    if (own === undefined) {
      const name = bare(type).replace(/\(.*\)/, '')
      return this.of(samples[internalNames[name] ?? name] ?? [])
    }
    if (own.kind === 'enum') return this.object('label', type)
    if (own.kind === 'domain') return this.text(own.type)
    if (own.kind === 'range') return `[${this.number()},9)`
    return `(${this.schema.all('column', type).map((c) => quoted(this.text(c.type)))})`
  }

  value(type: string): string {
    const fields = this.schema.all('column', type)
    if (fields.length > 0 && this.draw.chance(0.4)) return `row(${fields.map((c) => this.value(c.type))})::${type}`
    return `${literal(this.text(type))}::${type}`
  }

  default(type: string): string {
    if (type !== 'integer') return this.value(type)
    return this.either(
      () => String(this.number()),
      () => `(nextval('${this.object('S').replace('public.', '')}') / 100000 % 9)`,
      () => this.call(String(this.number())),
    )
  }

  call(argument: string): string {
    const { name } = this.of(this.schema.functions('f'))
    return `${name}(${argument}${this.either('', '', `, ${this.number()}`, `, z => ${this.number()}`, ', 1, 2')})`
  }

  /** Returns an integer expression of a value of any type. */
  integerOf(value: string, type: string): string {
    const own = this.schema.named(type)
    if (type === 'integer') return value
    if (this.schema.named(`(${type} as integer)`) && this.draw.chance(0.5)) return `(${value})::integer`
    if (type.endsWith('[]')) return this.integerOf(`(${value})[1]`, type.slice(0, -2))
    if (own?.kind === 'domain') return this.integerOf(`(${value})::${own.type}`, own.type)
    if (type.startsWith('timestamp')) return `(${value}::date > '2024-01-01')::int`
    if (this.columns(type).length > 0) {
      const field = this.column(type)
      return this.integerOf(`(${value}).${field.name}`, field.type)
    }
    if (type.startsWith('reg')) return `(${value} = ${this.value(type)})::int`
    const isOrdered = own?.kind === 'enum' || /^(text|bigint|numeric|date|uuid|interval|jsonb|character)/.test(type)
    return isOrdered ? `(${value} ${this.either('=', '>')} ${this.value(type)})::int` : `(${value} is null)::int`
  }

  /** Returns an integer expression over a row. Without an alias it does not read the whole row. */
  integer(relation: string, alias?: string): string {
    const plain = (): string => {
      const { name, type } = this.column(relation)
      return this.integerOf(alias === undefined ? name : `${alias}.${name}`, type)
    }
    const ofRow = alias === undefined ? [] : this.schema.functions('r').filter(({ type }) => type === relation)
    return this.either(
      plain,
      plain,
      () =>
        this.either(
          `(${plain()} % 9 + ${plain()} % 9)`,
          `(case ${plain()} when 1 then 2 else ${plain()} end)`,
          `nullif(${plain()}, 2)`,
        ),
      () => this.call(plain()),
      () => `(${plain()} operator(${this.object('operator')}) ${this.number()})`,
      () => `${this.of(ofRow).name}(${alias})`,
      () => {
        const type = this.either('regclass', () => this.object('enum domain c'))
        return `coalesce(${plain()}, ${this.integerOf(this.value(type), type)})`
      },
    )
  }

  condition(relation: string, alias?: string): string {
    return `${this.integer(relation, alias)} ${this.either('<> 3', '< 7', '% 2 = 0', 'is distinct from 1', 'not in (2, 5)')}`
  }

  /** A condition that may have a subquery. */
  filter(relation: string, alias: string): string {
    if (this.draw.chance(0.7)) return this.condition(relation, alias)
    const other = this.relation()
    return this.either(
      () => `exists (select from ${other} o where ${this.integer(other, 'o')} >= ${this.integer(relation, alias)})`,
      () => `${this.integer(relation, alias)} in (select ${this.integer(other, 'o')} from ${other} o)`,
      () => `(select count(*) from ${other} o where to_jsonb(o) ? '${this.of([...'abcd'])}') > 0`,
    )
  }

  columnDefinition(name: string): string {
    const type = this.type()
    return `${name} ${type}${this.maybe(` default ${this.default(type)}${this.maybe(' not null', 0.2)}`)}`
  }
}

/** Also hides the OIDs that values of reg* types show once their objects are dropped. */
export const maskSequences = (text: string): string =>
  text.replace(/\b(7\d{3})\d{5}\b/g, '$1…').replace(/(?<![\d.])\d{5,7}\b(?![-.])/g, 'OID')
