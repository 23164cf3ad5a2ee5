/** JSON Schema validation through ajv: drafts 04, 06, 07, 2019-09 and 2020-12 (the default), selected by `$schema`. */
import type { Ajv, ValidateFunction } from 'ajv'
import { DbError } from '../../base/index.ts'

export type JsonSchema = { readonly [keyword: string]: unknown }
/** Returns one message per violation. Throws program_limit_exceeded for unbounded recursion. */
export type Validator = (value: unknown) => string[]

const draftUri = /^https?:\/\/json-schema\.org\/draft[-/](04|06|07|2019-09|2020-12)\/schema#?$/
const maxProblems = 20

/**
 * Throws invalid_schema_definition.
 * @param guard wraps the synchronous compilation, for example in a time limit
 */
export async function compileValidator(
  schema: JsonSchema,
  guard = <T>(run: () => T): T => run(),
  allErrors = true,
): Promise<Validator> {
  const draft = typeof schema.$schema === 'string' ? draftUri.exec(schema.$schema)?.[1] : undefined
  const ajv = await compilerFor(allErrors, draft)
  const { default: addFormats } = await import('ajv-formats')
  addFormats.default(ajv)
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    schemaType: 'number',
    errors: false,
    error: { message: ({ schema: divisor }) => `must be multiple of ${divisor}` },
    validate: (divisor: number, value: number) => isMultiple(value, divisor),
  })
  let validate: ValidateFunction
  try {
    const root = draft === undefined ? schema : { ...schema, $schema: undefined }
    validate = guard(() => ajv.compile(withoutAsync(root) as JsonSchema))
  } catch (cause) {
    throw new DbError('invalid_schema_definition', `cannot compile the JSON Schema: ${(cause as Error).message}`, {
      cause,
      hint: '"$schema" may name draft 04, 06, 07, 2019-09 or 2020-12 (the default). "$ref" must stay inside the schema.',
    })
  }
  return (value) => {
    try {
      if (validate(value)) return []
    } catch (cause) {
      if (!(cause instanceof RangeError)) throw cause
      throw new DbError('program_limit_exceeded', 'JSON Schema validation recursed too deeply', {
        hint: 'Flatten the value, or remove the "$ref" cycle from the schema.',
      })
    }
    return validate.errors!.slice(0, maxProblems).map((e) => `${e.instancePath || 'the value'}: ${e.message}`)
  }
}

/** Loads ajv on demand: most stores have no JSON Schema. */
async function compilerFor(allErrors: boolean, draft = '2020-12'): Promise<Ajv> {
  const options = { strict: false, allErrors, logger: false } as const
  if (draft === '2020-12') return new (await import('ajv/dist/2020.js')).default.default(options)
  if (draft === '2019-09') return new (await import('ajv/dist/2019.js')).default.default(options)
  if (draft === '04') return new (await import('ajv-draft-04')).default.default(options)
  const ajv = new (await import('ajv')).default.default(options)
  // Conditionals are the only assertions that draft 07 added.
  return draft === '06' ? ajv.removeKeyword('if') : ajv
}

const dataKeywords = new Set(['const', 'enum', 'default', 'examples', 'dependentRequired'])
const mapKeywords = new Set([
  'properties',
  'patternProperties',
  '$defs',
  'definitions',
  'dependencies',
  'dependentSchemas',
])

/** JSON Schema ignores the unknown keyword `$async`; ajv would make the validator return a promise. */
function withoutAsync(node: unknown, isMap = false): unknown {
  if (typeof node !== 'object' || node === null) return node
  if (Array.isArray(node)) return node.map((item) => withoutAsync(item))
  const entries = Object.entries(node).filter(([key]) => isMap || key !== '$async')
  return Object.fromEntries(
    entries.map(([key, value]) => {
      if (isMap) return [key, withoutAsync(value)]
      return [key, dataKeywords.has(key) ? value : withoutAsync(value, mapKeywords.has(key))]
    }),
  )
}

/** Divides in decimal: in binary floating point, 19.99 / 0.01 is not an integer. */
function isMultiple(value: number, divisor: number): boolean {
  if (Number.isSafeInteger(value) && Number.isSafeInteger(divisor)) return value % divisor === 0
  if (!Number.isFinite(value) || !Number.isFinite(divisor)) return false
  const [a, b] = [decimal(value), decimal(divisor)]
  const least = Math.min(a.exponent, b.exponent)
  return (a.digits * 10n ** BigInt(a.exponent - least)) % (b.digits * 10n ** BigInt(b.exponent - least)) === 0n
}

function decimal(value: number): { digits: bigint; exponent: number } {
  const [mantissa, exponent] = value.toExponential().split('e')
  const [whole, fraction = ''] = mantissa.split('.')
  return { digits: BigInt(whole + fraction), exponent: Number(exponent) - fraction.length }
}
