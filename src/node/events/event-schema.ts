/** Time limits for JSON Schemas that clients supply: backtracking patterns and nested references take exponential time. */
import { DbError } from '../../base/index.ts'
import { compileValidator, type JsonSchema } from '../../events/store/json-schema.ts'
import { violation } from '../../events/store/typed-schema.ts'
import type { Tasks } from '../../io/index.ts'
import { limited } from '../../sql/regexp/time-limit.ts'
import type { BatchCheck } from '../../wire/http/event-databases.ts'

/** The longest that validation blocks the event loop, and so the limit for one event. */
const sliceMs = 250
/** A schema this short without costly keywords validates in linear time, and needs no watchdog thread. */
const shortSchemaLength = 2048
const costlyKeyword = /"(pattern|patternProperties|format|uniqueItems|\$\w*ref)":/i

/** Throws invalid_schema_definition unless the schema compiles in time, in the form in which it will be stored. */
export async function checkNewSchema(schema: object): Promise<void> {
  let stored: JsonSchema
  try {
    stored = JSON.parse(JSON.stringify(schema))
  } catch (cause) {
    throw new DbError('invalid_schema_definition', 'the JSON Schema is nested too deeply', { cause })
  }
  await compileValidator(stored, limited)
}

export async function compileBatchCheck(schema: object, tasks: Pick<Tasks, 'yield'>): Promise<BatchCheck> {
  const validate = await compileValidator(schema as JsonSchema)
  const text = JSON.stringify(schema)
  const cheap = text.length <= shortSchemaLength && !costlyKeyword.test(text)
  return async (values, locate) => {
    let next = 0
    const run = (): void => {
      for (; next < values.length; next++) {
        const problems = validate(values[next])
        if (problems.length > 0) throw violation(problems)
      }
    }
    while (next < values.length) {
      const first = next
      try {
        if (cheap) run()
        else limited(run, sliceMs, tooSlow)
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        error.where = locate?.(next)
        if (error.code !== 'program_limit_exceeded' || next === first) throw error
        // Earlier values used part of the slice: the interrupted one gets a whole slice.
        await tasks.yield()
      }
    }
  }
}

function tooSlow(): DbError {
  return new DbError('program_limit_exceeded', `validating an event against the JSON Schema took over ${sliceMs} ms`, {
    hint: 'Simplify the schema. Nested repetition in a pattern, as in (a+)*, takes exponential time.',
  })
}
