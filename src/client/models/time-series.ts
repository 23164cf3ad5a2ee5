/** A time series, stored as a table `WITH (time_column = …)`. */
import { DbError } from '../../base/index.ts'
import { invalid } from '../../models/documents/paths.ts'
import type { Queryable } from '../client.ts'
import { checkOptions } from '../options.ts'
import { quoteIdentifier } from '../values/values.ts'
import { checkName, ModelTable, Parameters, quoteLiteral, type Results, resultsOf } from './model-table.ts'
import {
  type Aggregates,
  type Bucket,
  type BucketQuery,
  type Chunk,
  type Columns,
  columnTypes,
  type DownsampleOptions,
  type NewPoint,
  type Point,
  type PointFilter,
  type RangeQuery,
  type TimeSeriesOptions,
} from './time-series-types.ts'

const numericTypes: readonly string[] = ['float8', 'float4', 'int8', 'int4', 'int2']
const fills: Readonly<Record<string, (value: string) => string>> = {
  null: (value) => value,
  locf: (value) => `pg_catalog.locf(${value})`,
  interpolate: (value) => `pg_catalog.interpolate(${value})`,
}

/** An offset is east of Greenwich, as in ISO 8601. SQL reads a bare one as POSIX does, with the opposite sign. */
function zoneName(timeZone: string): string {
  const [, sign, hours, minutes = '00'] = /^\s*(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?\s*$/i.exec(timeZone) ?? []
  return sign === undefined ? timeZone : `<offset>${sign === '+' ? '-' : '+'}${hours}:${minutes}`
}

function parametersOf(options: Readonly<Record<string, string | undefined>>): [name: string, value: string][] {
  return Object.entries(options).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]]))
}

function listOf(parameters: readonly [string, string][]): string {
  return parameters.map(([name, value]) => `${name} = ${quoteLiteral(value)}`).join(', ')
}

export class TimeSeries<C extends Columns = Columns, T extends string = 'time'> {
  readonly name: string
  readonly #db: Queryable
  readonly #table: ModelTable
  readonly #timeName: string
  /** The quoted name of the time column. */
  readonly #time: string
  /** SQL types by column name, the time column first. */
  readonly #types: ReadonlyMap<string, string>

  constructor(db: Queryable, name: string, options: TimeSeriesOptions<C, T>) {
    checkOptions(options ?? {}, ['columns', 'timeColumn', 'key', 'retention', 'chunkInterval'], 'time-series')
    if (typeof options?.columns !== 'object') throw invalid("a time series needs columns, such as { value: 'float8' }")
    const { columns, timeColumn = 'time', key, retention, chunkInterval } = options
    for (const [column, type] of Object.entries(columns)) {
      checkName(column, 'a column name')
      if (column === timeColumn) throw invalid(`"${column}" is the time column; omit it from columns`)
      if (!columnTypes.includes(type)) throw invalid(`the type of "${column}" must be one of ${columnTypes.join(', ')}`)
    }
    checkName(timeColumn, 'timeColumn')
    this.name = name
    this.#db = db
    this.#timeName = timeColumn
    this.#time = quoteIdentifier(timeColumn)
    this.#types = new Map([[timeColumn, 'timestamptz'], ...Object.entries(columns)])
    const elements = Array.from(this.#types, ([column, type]) => `${quoteIdentifier(column)} ${type}`)
    if (key !== undefined)
      elements.push(`primary key (${[this.#time, ...key.map((one) => this.#column(one))].join(', ')})`)
    const wanted = parametersOf({ retention, chunk_interval: chunkInterval })
    const body = `(${elements.join(', ')}) with (${listOf([['time_column', timeColumn], ...wanted])})`
    const configure = async (stored: readonly string[]): Promise<void> => {
      if (!stored.includes(`time_column=${timeColumn}`))
        throw new DbError('wrong_object_type', `"${name}" exists and is not a time series by "${timeColumn}"`, {
          hint: 'Choose another name, or run ALTER TABLE … SET (time_column = …).',
        })
      const changed = wanted.filter(([option, value]) => !stored.includes(`${option}=${value}`))
      if (changed.length > 0) await db.query(`alter table ${this.#table.name} set (${listOf(changed)})`)
    }
    this.#table = new ModelTable(db, name, { body, column: timeColumn, configure })
  }

  /** Creates the table and applies the options. Every other method does so on first use. */
  ready(): Promise<void> {
    return this.#table.ready()
  }

  /**
   * Inserts points with one COPY, all or none, in any time order. Returns their number.
   *
   *   await readings.insert([{ time: new Date(), sensor: 'boiler', celsius: 61.5 }])
   */
  async insert(points: Iterable<NewPoint<C, T>> | AsyncIterable<NewPoint<C, T>>): Promise<number> {
    await this.ready()
    const columns = [...this.#types.keys()]
    const rowOf = (point: Readonly<Record<string, unknown>>): unknown[] => {
      for (const column in point) this.#column(column)
      return columns.map((column) => (Object.hasOwn(point, column) ? (point[column] ?? null) : null))
    }
    async function* streamed(): AsyncIterable<unknown[]> {
      for await (const point of points) yield rowOf(point)
    }
    function* listed(all: Iterable<NewPoint<C, T>>): Iterable<unknown[]> {
      for (const point of all) yield rowOf(point)
    }
    return this.#db.bulkInsert(this.name, Symbol.iterator in points ? listed(points) : streamed(), { columns })
  }

  /**
   * Returns points in time order.
   *
   *   const [latest] = await readings.range({ where: { sensor: 'boiler' }, reverse: true, limit: 1 }).toArray()
   */
  range(query: RangeQuery<C> = {}): Results<Point<C, T>> {
    const plan = async () => {
      checkOptions(query, ['from', 'to', 'where', 'reverse', 'limit'], 'range')
      const parameters = new Parameters()
      const columns = Array.from(this.#types.keys(), (column) => quoteIdentifier(column)).join(', ')
      const order = ` order by ${this.#time}${query.reverse ? ' desc' : ''}`
      const rest = this.#where(parameters, query) + order + parameters.count('limit', query.limit)
      return { text: `select ${columns} from ${this.#table.name}${rest}`, values: parameters.values }
    }
    return resultsOf(this.#table, plan, (row) => row as Point<C, T>)
  }

  /**
   * Aggregates by time bucket, ordered by the `by` columns and then by time. `fill` needs `from` and `to`.
   *
   *   await readings.aggregate({ every: '1 hour', by: ['sensor'], select: { peak: ['max', 'celsius'] } }).toArray()
   */
  aggregate<const A extends Aggregates<C>, B extends keyof C & string = never>(
    query: BucketQuery<C, B, A>,
  ): Results<Bucket<C, T, B, A>> {
    const plan = async () => {
      checkOptions(query, ['every', 'timeZone', 'by', 'select', 'from', 'to', 'where', 'fill'], 'aggregate')
      const { fill, every, timeZone } = query
      if (fill !== undefined && !Object.hasOwn(fills, fill))
        throw invalid("fill must be 'null', 'locf' or 'interpolate'")
      if (fill !== undefined && (query.from === undefined || query.to === undefined))
        throw invalid('fill needs from and to')
      const parameters = new Parameters()
      const args = [parameters.add(this.#width(every), 'interval'), this.#time]
      if (timeZone !== undefined) args.push(parameters.add(zoneName(timeZone), 'text'))
      const bucket = `pg_catalog.time_bucket${fill === undefined ? '' : '_gapfill'}(${args.join(', ')})`
      const text = this.#grouped(bucket, query, this.#where(parameters, query), fills[fill ?? 'null'])
      const order = [...(query.by ?? []).map((_, i) => i + 2), 1]
      return { text: `${text} order by ${order.join(', ')}`, values: parameters.values }
    }
    return resultsOf(this.#table, plan, (row) => row as Bucket<C, T, B, A>)
  }

  /**
   * Creates a continuous view of time buckets, unless a relation has that name. Read it with SQL.
   *
   *   await readings.downsample('hourly', { every: '1 hour', select: { mean: ['avg', 'celsius'] }, retention: '1 year' })
   */
  async downsample<B extends keyof C & string = never>(name: string, options: DownsampleOptions<C, B>): Promise<void> {
    checkName(name, 'the name')
    checkOptions(options, ['every', 'timeZone', 'by', 'select', 'retention', 'refreshInterval'], 'downsample')
    const { every, timeZone, retention, refreshInterval } = options
    const args = [`${quoteLiteral(this.#width(every))}::interval`, this.#time]
    if (timeZone !== undefined) args.push(`${quoteLiteral(zoneName(timeZone))}::text`)
    const query = this.#grouped(`pg_catalog.time_bucket(${args.join(', ')})`, options, '', fills.null)
    const parameters = listOf(parametersOf({ continuous: 'true', retention, refresh_interval: refreshInterval }))
    await this.#table.query(
      `create materialized view if not exists ${quoteIdentifier(name)} with (${parameters}) as ${query}`,
    )
  }

  /** Lists the chunks that have rows, oldest first. */
  async chunks(): Promise<Chunk[]> {
    const text = 'select range_start as start, range_end as "end", bytes::float8 from lattice_chunks($1::regclass)'
    return (await this.#table.query<Chunk>(text, [this.#table.name])).rows
  }

  /** Drops the chunks that end at or before a time. It commits on its own, and the dropped range accepts no more points. */
  async dropChunks(olderThan: Date): Promise<void> {
    await this.#table.query('select lattice_drop_chunks($1::regclass, $2)', [this.#table.name, olderThan])
  }

  #column(name: string): string {
    if (this.#types.has(name)) return quoteIdentifier(name)
    throw new DbError('undefined_column', `the time series "${this.name}" has no column "${name}"`, {
      hint: `Use ${[...this.#types.keys()].join(', ')}.`,
    })
  }

  #width(every: string): string {
    if (typeof every === 'string') return every
    throw invalid("every must be an interval such as '5 minutes'")
  }

  #where(parameters: Parameters, { from, to, where = {} }: PointFilter<C>): string {
    const tests = Object.entries(where).map(([name, value]) => {
      const column = this.#column(name)
      const type = this.#types.get(name)!
      if (value === undefined) throw invalid(`the value of "${name}" in where is undefined`)
      if (value === null) return `${column} is null`
      if (!Array.isArray(value)) return `${column} = ${parameters.add(value, type)}`
      return `${column} = any (${parameters.add(value, `${type}[]`)})`
    })
    if (from !== undefined) tests.push(`${this.#time} >= ${parameters.add(from, 'timestamptz')}`)
    if (to !== undefined) tests.push(`${this.#time} < ${parameters.add(to, 'timestamptz')}`)
    return tests.length === 0 ? '' : ` where ${tests.join(' and ')}`
  }

  #grouped(
    bucket: string,
    { by = [], select }: { readonly by?: readonly string[]; readonly select: Aggregates<C> },
    where: string,
    fill: (value: string) => string,
  ): string {
    const keys = [`${bucket} as ${this.#time}`, ...by.map((column) => this.#column(column))]
    const values = Object.entries(select ?? {}).map(([name, aggregate]) => {
      checkName(name, 'the name of an aggregate')
      if (name === this.#timeName || by.includes(name)) throw invalid(`the result already has a column "${name}"`)
      return `${fill(this.#aggregate(aggregate))} as ${quoteIdentifier(name)}`
    })
    const positions = keys.map((_, i) => i + 1).join(', ')
    return `select ${[...keys, ...values].join(', ')} from ${this.#table.name}${where} group by ${positions}`
  }

  #aggregate(aggregate: Aggregates<C>[string]): string {
    if (aggregate === 'count') return 'count(*)::float8'
    const [name, argument]: readonly string[] = Array.isArray(aggregate) ? aggregate : [String(aggregate)]
    if (!['count', 'sum', 'avg', 'stddev', 'min', 'max', 'first', 'last'].includes(name))
      throw new DbError('feature_not_supported', `unsupported aggregate "${name}"`, {
        hint: "Use 'count', or [FUNCTION, COLUMN] with count, sum, avg, stddev, min, max, first or last.",
      })
    const column = this.#column(argument)
    if (name === 'first' || name === 'last') return `pg_catalog.${name}(${column}, ${this.#time})`
    if (name === 'min' || name === 'max') return `${name}(${column})`
    if (name !== 'count' && !numericTypes.includes(this.#types.get(argument)!))
      throw invalid(`${name} needs a numeric column, and "${argument}" is ${this.#types.get(argument)}`)
    return `${name}(${column})::${name === 'sum' && this.#types.get(argument) === 'int8' ? 'int8' : 'float8'}`
  }
}
