/**
 * Compiles an aggregation pipeline to one SELECT. Each stage is a subquery with the columns `doc` and `n`, which orders the
 * documents. The leading `$match`, `$sort`, `$skip` and `$limit` become a find, and so use the collection's indexes.
 */
import { DbError } from '../../base/index.ts'
import { isPlainObject } from '../../encoding/json.ts'
import { compileExpression } from '../../models/documents/expression.ts'
import { compileFilter } from '../../models/documents/filter.ts'
import { invalid, parsePath, unsupported } from '../../models/documents/paths.ts'
import { compileStage } from '../../models/documents/stages.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import { checkOptions } from '../options.ts'
import { keyOf } from './collection-conditions.ts'
import { type DocumentTable, findQuery, sortKeys } from './collection-find-query.ts'
import type { Document, FindOptions } from './collection-types.ts'
import {
  type FieldOrder,
  filterWithRanks,
  orderAfter,
  orderOf,
  rankOf,
  sortedDocument,
  withRanks,
} from './field-order.ts'
import { Parameters, type Statement } from './model-table.ts'

const maxStages = 50
const stageNames =
  '$match $project $set $addFields $unset $group $sort $skip $limit $count $unwind $lookup $facet'.split(' ')

type Stage = readonly [name: string, operand: unknown]
/** Returns another collection of the same database, or undefined if it has no table. */
export type CollectionLookup = (name: string) => Promise<DocumentTable | undefined>

/** The number of the stage's input, in its order. */
const numbered = (query: string): string => `select doc, row_number() over () as n from (${query}) s`
/** OFFSET keeps the planner from copying a stage's expression into each place where the next stage reads `doc`. */
const fence = ' offset 0'

/** Keeps the value of the least or greatest rank in a group, with constant memory. A rank is text without a space. */
function ranked(aggregate: 'min' | 'max', rank: string, value: string, filter = ''): string {
  return `substring(${aggregate}((${rank} || ' ' || ${value}::text) collate "C")${filter} from ' (.*)')::jsonb`
}

const numberIn = (value: string): string =>
  `coalesce(${value} -> '$numberLong', ${value} -> '$numberDecimal', ${value})`
const ifNumber = (value: string): string => ` filter (where jsonb_typeof(${numberIn(value)}) = 'number')`
const evaluated = (document: string, expression: string): string =>
  `lattice_document_evaluate(${document}, ${expression})`

/** The exact sum, tagged with the widest type among the values. */
function taggedSum(value: string): string {
  const sum = `coalesce(sum(${numberIn(value)}::numeric)${ifNumber(value)}, 0)`
  const any = (test: string): string => `bool_or(${test})${ifNumber(value)}`
  return `case when ${any(`${value} ? '$numberDecimal'`)} then jsonb_build_object('$numberDecimal', ${sum})
    when ${any(`min_scale(${numberIn(value)}::numeric) > 0`)} then to_jsonb(${sum}::float8)
    when ${any(`${value} ? '$numberLong'`)} then jsonb_build_object('$numberLong', ${sum}) else to_jsonb(${sum}) end`
}

/** The array keeps a value that is an array from sorting by one of its elements. */
const sortKeyOf = (value: string): string =>
  `lattice_document_sort_key(jsonb_build_object('v', jsonb_build_array(${value})), 'v', false)`
const extreme = (aggregate: 'min' | 'max') => (value: string, rank: string) =>
  ranked(aggregate, `encode(${sortKeyOf(rank)}, 'hex')`, value, ` filter (where ${value} <> 'null')`)
const end = (aggregate: 'min' | 'max') => (value: string) =>
  ranked(aggregate, "lpad(n::text, 19, '0')", `coalesce(${value}, 'null')`)
const list = (aggregate: string, value: string): string =>
  `coalesce(${aggregate} filter (where ${value} is not null), '[]')`

/** Each takes the column of its argument, which is NULL for a missing field, and the column by which it compares. */
const accumulators: Readonly<Record<string, (value: string, rank: string) => string>> = {
  $sum: (value) => evaluated(taggedSum(value), `'{"$add": "$$ROOT"}'`),
  $avg: (value) =>
    evaluated(
      `jsonb_build_object('sum', ${taggedSum(value)}, 'count', nullif(count(*)${ifNumber(value)}, 0))`,
      `'{"$divide": ["$sum", "$count"]}'`,
    ),
  $min: extreme('min'),
  $max: extreme('max'),
  $first: end('min'),
  $last: end('max'),
  $push: (value) => list(`jsonb_agg(${value} order by n)`, value),
  $addToSet: (value) => evaluated(list(`jsonb_agg(distinct ${value})`, value), `'{"$setUnion": "$$ROOT"}'`),
  $count: () => 'to_jsonb(count(*))',
}

function fieldName(name: unknown, what: string): string {
  if (typeof name === 'string' && parsePath(name).length === 1) return name
  throw invalid(`${what} must be a field name without a dot`)
}

function countOf([name, count]: Stage): number {
  const least = name === '$limit' ? 1 : 0
  if (typeof count === 'number' && Number.isSafeInteger(count) && count >= least) return count
  throw invalid(`${name} needs an integer of at least ${least}`)
}

function stagesOf(pipeline: readonly Document[]): Stage[] {
  if (!Array.isArray(pipeline)) throw invalid('a pipeline must be an array of stages')
  if (pipeline.length > maxStages)
    throw new DbError('program_limit_exceeded', `a pipeline has more than ${maxStages} stages`)
  return pipeline.map((stage) => {
    const entries = isPlainObject(stage) ? Object.entries(stage) : []
    if (entries.length !== 1) throw invalid('a stage must be an object with one field, such as { $match: {} }')
    if (!stageNames.includes(entries[0][0])) throw unsupported('stage', entries[0][0], stageNames)
    return entries[0]
  })
}

/** Removes a leading `$sort`, `$skip` and `$limit`, which one query level serves. */
function takeWindow(stages: Stage[]): FindOptions {
  const take = (name: string): Stage | undefined => (stages[0]?.[0] === name ? stages.shift() : undefined)
  const [sort, skip, limit] = [take('$sort'), take('$skip'), take('$limit')]
  if (sort !== undefined && Object.keys(sort[1] ?? {}).length === 0) throw invalid('$sort needs at least one field')
  return { sort: sort?.[1] as FindOptions['sort'], skip: skip && countOf(skip), limit: limit && countOf(limit) }
}

export async function pipelineQuery(
  source: DocumentTable,
  pipeline: readonly Document[],
  lookUp: CollectionLookup,
): Promise<Statement> {
  const stages = stagesOf(pipeline)
  const compiler = new PipelineCompiler(source, lookUp)
  const text = await compiler.compile(stages)
  return { text, values: compiler.parameters.values }
}

class PipelineCompiler {
  readonly parameters = new Parameters()
  readonly #source: DocumentTable
  readonly #lookUp: CollectionLookup
  /** Whether a `$sort` has given the documents an order that the result must keep. */
  #isSorted = false
  /** Of the documents that the next stage receives. */
  #order: FieldOrder = []

  constructor(source: DocumentTable, lookUp: CollectionLookup) {
    this.#source = source
    this.#lookUp = lookUp
  }

  async compile(stages: Stage[]): Promise<string> {
    const filter = stages[0]?.[0] === '$match' ? (filterWithRanks(stages.shift()![1], []) as Document) : {}
    const window = takeWindow(stages)
    this.#isSorted = window.sort !== undefined
    let query = numbered(`select doc ${(await findQuery(this.#source, filter, window, this.parameters)).from}`)
    while (stages.length > 0) query = await this.#next(`(${query}) s`, stages)
    return `select doc::text as json from (${query}) s${this.#isSorted ? ' order by n' : ''}`
  }

  /** Consumes at least one stage. */
  async #next(input: string, stages: Stage[]): Promise<string> {
    const { parameters } = this
    if (['$sort', '$skip', '$limit'].includes(stages[0][0])) {
      const { sort, skip, limit } = takeWindow(stages)
      this.#isSorted ||= sort !== undefined
      const documentFor = (path: string): string => {
        const document = sortedDocument(path, this.#order)
        return document === undefined ? 'doc' : this.#expression(document)
      }
      const order = this.#isSorted
        ? ` order by ${[...sortKeys(sort, parameters, undefined, documentFor), 'n'].join(', ')}`
        : ''
      return numbered(
        `select doc from ${input}${order}${parameters.count('limit', limit)}${parameters.count('offset', skip)}`,
      )
    }
    const [name, operand] = stages.shift()!
    switch (name) {
      case '$match': {
        const filter = this.#source.codec.operands(filterWithRanks(operand, this.#order))
        compileFilter(parseJson(filter))
        return `select doc, n from ${input} where lattice_document_matches(doc, ${parameters.add(filter, 'jsonb')})`
      }
      case '$group':
        return this.#group(input, operand)
      case '$lookup':
        return this.#lookup(input, operand as Document)
      case '$facet':
        return this.#facet(input, operand)
      case '$count': {
        const field = parameters.add(fieldName(operand, 'the operand of $count'), 'text')
        return `select jsonb_build_object(${field}, count(*)) as doc, 1 as n from ${input} having count(*) > 0`
      }
      case '$unwind': {
        const items = `jsonb_array_elements(${this.#stage(name, operand)}) with ordinality as item (doc, i)`
        return numbered(`select item.doc from ${input}, ${items}${this.#isSorted ? ' order by n, i' : ''}`)
      }
      case '$unset': {
        const paths = [operand].flat()
        if (paths.some((path) => typeof path !== 'string')) throw invalid('$unset needs a path or an array of paths')
        stages.unshift(['$project', Object.fromEntries(paths.map((path) => [path as string, 0]))])
        return this.#next(input, stages)
      }
      default: {
        const document = this.#stage(name === '$addFields' ? '$set' : name, withRanks(operand, this.#order))
        this.#order = orderAfter(operand, this.#order, name === '$project')
        return `select ${document} as doc, n from ${input}${fence}`
      }
    }
  }

  /** Runs several pipelines over one copy of the input. */
  async #facet(input: string, operand: unknown): Promise<string> {
    const facets = isPlainObject(operand) ? Object.entries(operand) : []
    if (facets.length === 0 || facets.length > maxStages)
      throw invalid(`$facet needs 1 to ${maxStages} named pipelines`)
    const before = [this.#isSorted, this.#order] as const
    const fields: string[] = []
    const order: [string, FieldOrder][] = []
    for (const [name, pipeline] of facets) {
      const stages = stagesOf(pipeline as Document[])
      if (stages.some(([stage]) => stage === '$facet')) throw invalid('$facet cannot contain another $facet')
      ;[this.#isSorted, this.#order] = before
      let query = 'select doc, n from "facet.input"'
      while (stages.length > 0) query = await this.#next(`(${query}) s`, stages)
      const key = this.parameters.add(fieldName(name, 'the name of a facet'), 'text')
      fields.push(`${key}, (select coalesce(jsonb_agg(doc order by n), '[]') from (${query}) s)`)
      order.push([name, this.#order])
    }
    // A following $unwind keeps the order of a facet.
    this.#isSorted = true
    this.#order = order
    return `with "facet.input" as materialized (select doc, n from ${input})
      select ${evaluated(`jsonb_build_object(${fields.join(', ')})`, `'"$$ROOT"'`)} as doc, 1 as n${fence}`
  }

  #stage(name: string, operand: unknown): string {
    const stage = this.#source.codec.value({ [name]: operand })
    compileStage(parseJson(stage))
    return `lattice_document_stage(s.doc, ${this.parameters.add(stage, 'jsonb')})`
  }

  #expression(expression: unknown): string {
    const json = this.#source.codec.value(expression)
    compileExpression(parseJson(json))
    return evaluated('doc', this.parameters.add(json, 'jsonb'))
  }

  #group(input: string, operand: unknown): string {
    if (!isPlainObject(operand) || !('_id' in operand)) throw invalid('$group needs "_id"', 'Use null for one group.')
    const { _id, ...fields } = operand
    const inputs = [`coalesce(${this.#expression(withRanks(_id, this.#order))}, 'null') as id`, 'n']
    const outputs = Object.entries(fields).map(([field, accumulator], i) => {
      const [[name, argument] = ['', undefined], extra] = isPlainObject(accumulator) ? Object.entries(accumulator) : []
      if (name === '' || extra !== undefined) throw invalid(`"${field}" needs one accumulator, such as { $sum: 1 }`)
      if (!Object.hasOwn(accumulators, name)) throw unsupported('accumulator', name, Object.keys(accumulators))
      if (Array.isArray(argument)) throw invalid(`the accumulator ${name} takes one expression, not an array`)
      const key = this.parameters.add(fieldName(field, 'an accumulated field'), 'text')
      if (name === '$sum' && argument === 1) return `${key}, ${accumulators.$count('', '')}`
      inputs.push(`${this.#expression(withRanks(argument, this.#order))} as v${i}`)
      const rank = name === '$min' || name === '$max' ? rankOf(argument, this.#order) : undefined
      if (rank !== undefined) inputs.push(`${this.#expression(rank)} as r${i}`)
      return `${key}, ${accumulators[name](`v${i}`, `${rank ? 'r' : 'v'}${i}`)}`
    })
    const document = [`'_id', min(id::text collate "C")::jsonb`, ...outputs].map(
      (pair) => `jsonb_build_object(${pair})`,
    )
    this.#isSorted = false
    this.#order = orderOf({ _id, ...fields }, this.#order)
    return numbered(`select ${document.join(' || ')} as doc from (select ${inputs.join(', ')} from ${input}${fence}) s
      group by lattice_document_order(id)`)
  }

  /** A hash join on the two paths' values. An index on the foreign path narrows its side to the local values. */
  async #lookup(input: string, operand: Document): Promise<string> {
    const names = ['from', 'localField', 'foreignField', 'as']
    checkOptions(operand, names, '$lookup')
    for (const name of names)
      if (typeof operand[name] !== 'string') throw invalid(`$lookup needs "${name}" as a string`)
    const path = (name: string): string => parsePath(operand[name]) && this.parameters.add(operand[name], 'text')
    const target = path('as')
    const foreign = await this.#lookUp(operand.from)
    if (foreign === undefined)
      return `select lattice_document_put(doc, ${target}, '[]') as doc, n from ${input}${fence}`
    const local = path('localField')
    const values = (of: string, purpose: string): string =>
      `jsonb_array_elements(lattice_document_values(doc, ${of}, '${purpose}')) as v`
    // A collection's name has no dot, so this name hides none.
    const mine = '"lookup.input"'
    const key = keyOf(operand.foreignField)
    const isIndexed = (await foreign.indexes.list(false)).some(
      (index) => index.path === operand.foreignField && !index.partial,
    )
    const wanted = `array(select distinct v from ${mine}, ${values(local, key === 'id' ? 'ids' : 'index keys')})`
    const where = !isIndexed ? '' : ` where ${key} = any (${key === 'id' ? wanted : `array_append(${wanted}, '[]')`})`
    return `with ${mine} as materialized (select doc, n from ${input}),
      "lookup.pairs" as (select distinct on (n, id) n, other from
        (select n, lattice_document_order(v) as k from ${mine}, ${values(local, 'local')}${fence}) ours
        join (select id, doc as other, lattice_document_order(v) as k
          from (select id, doc from ${foreign.table.name}${where}${fence}) found, ${values(path('foreignField'), 'foreign')}${fence}
        ) theirs using (k) order by n, id)
      select lattice_document_put(doc, ${target}, coalesce(others, '[]')) as doc, n
      from ${mine} left join (select n, jsonb_agg(other) as others from "lookup.pairs" group by n) matches using (n)${fence}`
  }
}
