/** The `lattice_document_*` functions. Collections are ordinary tables whose queries, indexes and checks call them. */
import { DbError, withEffort } from '../../base/index.ts'
import { compileValidator, type JsonSchema, type Validator } from '../../events/store/json-schema.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import { registerCode } from '../../sql/functions/registry.ts'
import { limited } from '../../sql/regexp/time-limit.ts'
import { sessionOf } from '../../sql/session/session-lookup.ts'
import { formatJsonb, type Jsonb, JsonObject, jsonNull } from '../../sql/types/json/jsonb.ts'
import type { TypeContext, Value } from '../../sql/types/type.ts'
import { compileFilter } from './filter.ts'
import { fieldOrArray, fieldsAt, type Path, parsePath, sortKey } from './paths.ts'
import { compileProjection } from './projection.ts'
import { compileUpdate, upserted } from './update.ts'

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

/** The B-tree key of all documents that have an array on the path. */
const arrayMarker: Jsonb = []

function elementsAt(document: Jsonb, path: Path): Jsonb[] {
  return fieldsAt(document, path).flatMap((field = jsonNull) => field)
}

const maxCachedSchemas = 64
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
  if (validators.size >= maxCachedSchemas) validators.clear()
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
  register('key', parsePath, (document, path) => {
    const field = fieldOrArray(document, path) ?? jsonNull
    // An object is wrapped, so that all of them lie in one bounded range.
    return Array.isArray(field) ? arrayMarker : field instanceof JsonObject ? [field] : field
  })
  register('elements', parsePath, (document, path) =>
    Array.isArray(fieldOrArray(document, path)) ? elementsAt(document, path) : null,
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
