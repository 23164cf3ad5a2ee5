/** The `lattice_document_*` functions. Collections are ordinary tables whose queries, indexes and checks call them. */
import { DbError, knobs, withEffort } from '../../base/index.ts'
import { compileValidator, type JsonSchema, type Validator } from '../../events/store/json-schema.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import { registerCode } from '../../sql/functions/registry.ts'
import { limited } from '../../sql/regexp/time-limit.ts'
import type { CallContext } from '../../sql/session/contexts.ts'
import { sessionOf } from '../../sql/session/session-lookup.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { formatJsonb, type Jsonb, jsonNull } from '../../sql/types/json/jsonb.ts'
import type { TypeContext, Value } from '../../sql/types/type.ts'
import { compileExpression, millisOf } from './expression.ts'
import { compileFilter } from './filter.ts'
import { objectIdAt, uuidAt } from './ordered-ids.ts'
import { entriesOf, fieldOrArray, fieldsAt, integerOf, orderedBytes, type Path, parsePath, sortKey } from './paths.ts'
import { compileProjection } from './projection.ts'
import { compileStage, indexKeyOf, putField, requireSize, valuesAt } from './stages.ts'
import { numberOf, tagged } from './typed-values.ts'
import { compileUpdate, upserted } from './update.ts'
import { foldWords } from './words.ts'

/** Registers a function of a document and an argument that each call site compiles once per value. */
function register<A, C, E>(
  name: string,
  compile: (argument: A) => C,
  run: (document: Jsonb, compiled: C, extra: E) => Value,
) {
  registerCode(`document_${name}`, () => {
    let last: { readonly argument: A; readonly compiled: C } | undefined
    return (document: Jsonb, argument: A, extra: E) => {
      if (last === undefined || last.argument !== argument) last = { argument, compiled: compile(argument) }
      const { compiled } = last
      return withEffort(() => run(document, compiled, extra))
    }
  })
}

function elementsAt(document: Jsonb, path: Path): Jsonb[] {
  return fieldsAt(document, path).flatMap((field = jsonNull) => field)
}

/** Compiles `{ path, seconds, text, filter }` of a TTL index to a document's expiry, which is NULL without a date. */
function compileExpiry(spec: Jsonb): (document: Jsonb) => Value {
  const options = new Map(entriesOf(spec, 'an expiry'))
  const [path, seconds] = [
    parsePath(String(options.get('path'))),
    integerOf(options.get('seconds') ?? jsonNull, 'seconds'),
  ]
  const applies = compileFilter(options.get('filter') ?? jsonNull)
  return (document) => {
    const dates = elementsAt(document, path).flatMap((item) => millisOf(item, options.get('text') === true) ?? [])
    if (dates.length === 0 || !applies(document)) return null
    const micros = (dates.reduce((a, b) => Math.min(a, b)) + seconds * 1000) * 1000 - microsTo2000
    return Number.isSafeInteger(micros) ? micros : Math.sign(micros) * Number.POSITIVE_INFINITY
  }
}

/** The hybrid clock never repeats, and is ahead of every commit that this node has seen. */
function newId({ database, generated }: CallContext, isObjectId: boolean): Jsonb {
  const format = isObjectId ? objectIdAt : uuidAt
  const id = generated.keep(isObjectId ? 'object id' : 'document id', () =>
    format(database.store.clock.next(), database.io.random),
  )
  return isObjectId ? tagged('$oid', id) : id
}

const validators = new Map<string, TextValidator>()

function parseSchema(text: string): JsonSchema {
  const hint = 'Pass a JSON object, such as {"required": ["name"]}.'
  let schema: JsonSchema | null
  try {
    schema = JSON.parse(text)
  } catch (cause) {
    throw new DbError('invalid_schema_definition', 'the JSON Schema is not valid JSON', { cause, hint })
  }
  if (schema === null) throw new DbError('invalid_schema_definition', 'the JSON Schema is null', { hint })
  return schema
}

/** Takes a document as JSON text. */
type TextValidator = (json: string) => ReturnType<Validator>

/** The product of the lengths of schema and document up to which a validation is quick and reports all its errors. */
const smallWork = 4_000_000
const smallDocument = 4096

async function loadValidator(text: string): Promise<TextValidator> {
  const schema = parseSchema(text)
  const normal = JSON.stringify(schema)
  const [firstError, allErrors] = [
    await compileValidator(schema, limited, false),
    await compileValidator(schema, limited),
  ]
  // References, patterns and formats can take exponential time, and uniqueItems quadratic time.
  const refers = /"\$\w*[rR]ef":/.test(normal)
  const matches = /"pattern\w*":/.test(normal)
  const isSuperlinear = /"(uniqueItems|format)":/.test(normal)
  const guarded: TextValidator = (json) => {
    const value = JSON.parse(json)
    const isSmall = json.length * normal.length <= smallWork
    const validate = isSmall && !refers ? allErrors : firstError
    const isQuick = isSmall && !refers && !matches && !(isSuperlinear && json.length > smallDocument)
    return isQuick ? validate(value) : limited(() => validate(value))
  }
  if (validators.size >= knobs.maxCachedJsonSchemas) validators.clear()
  validators.set(text, guarded)
  return guarded
}

function checkSchema(document: Jsonb | null, schema: string, types: TypeContext, site: object): true {
  const x = sessionOf(types).running!
  const cached = x?.shared.has(site) ? undefined : validators.get(schema)
  const validate = cached ?? suspendFor(x, site, () => loadValidator(schema))
  const problems = document === null ? [] : validate(formatJsonb(document))
  if (problems.length === 0) return true
  throw new DbError('check_violation', `document violates the JSON Schema: ${problems.join('; ')}`, {
    detail: `The document's _id is ${formatJsonb(fieldOrArray(document!, ['_id']) ?? jsonNull)}.`,
  })
}

export function registerDocumentFunctions(): void {
  register('matches', compileFilter, (document, test) => test(document))
  register('update', compileUpdate, (document, update) => update(document, false))
  register('project', compileProjection, (document, project) => project(document))
  register('sort_key', parsePath, sortKey)
  register('evaluate', compileExpression, (document, evaluate) => requireSize(evaluate(document)) ?? null)
  register('stage', compileStage, (document, stage) => stage(document))
  register('put', parsePath, (document, path, value: Jsonb) => putField(document, path, value))
  register('values', parsePath, valuesAt)
  register('expiry', compileExpiry, (document, expiry) => expiry(document))
  registerCode('document_order', () => (value: Jsonb) => withEffort(() => orderedBytes(value)))
  registerCode('document_words', () => foldWords)
  sessionFunction('document_id', newId)
  // Clients call it to find out whether the server has BSON values.
  sessionFunction('document_require_bson', () => true)
  register('key', parsePath, (document, path) => indexKeyOf(fieldOrArray(document, path) ?? jsonNull))
  register('elements', parsePath, (document, path) =>
    Array.isArray(fieldOrArray(document, path))
      ? elementsAt(document, path).map((item) => numberOf(item) ?? item)
      : null,
  )
  register('single', parsePath, (document, path) => {
    if (!Array.isArray(fieldOrArray(document, path))) return true
    throw new DbError('feature_not_supported', `a unique index cannot hold the array on the path "${path.join('.')}"`, {
      hint: 'Store the elements as documents of another collection.',
    })
  })
  register('text', parsePath, (document, path) =>
    elementsAt(document, path)
      .filter((item) => typeof item === 'string')
      .join(' '),
  )
  registerCode('document_upsert', () => (filter: Jsonb, update: Jsonb) => withEffort(() => upserted(filter, update)))
  // Only a prosrc that starts with lattice_ may suspend.
  registerCode('lattice_document_valid', () => {
    const site = {}
    return (document: Jsonb | null, schema: string | null, types: TypeContext) =>
      schema === null ? null : checkSchema(document, schema, types, site)
  })
}
