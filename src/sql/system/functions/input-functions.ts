/** pg_input_is_valid and pg_input_error_info. */

import { DbError } from '../../../base/index.ts'
import { contextOf } from '../../ddl/context.ts'
import type { FunctionMaker } from '../../functions/function.ts'
import { registerCode } from '../../functions/registry.ts'
import { typeWritten } from '../../session/reg-names.ts'
import { sessionOf } from '../../session/session-lookup.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { TypeContext, Value } from '../../types/type.ts'

/** The classes of errors that the text causes: bad data, a domain's constraint, and the syntax or name in a reg* value. */
const inputErrors = /^(22|23|3F|42(?!501))/

function checking(result: (error: DbError | undefined) => Value): FunctionMaker {
  return () => {
    // The type is usually a constant, and resolving it runs the parser.
    const lastByNames = new WeakMap<object, { name: string; type: number; typmod: number }>()
    return (text: string, name: string, context: TypeContext) => {
      const session = sessionOf(context)
      let last = lastByNames.get(session.names)
      if (last?.name !== name) {
        last = { name, ...typeWritten(contextOf(session), name) }
        lastByNames.set(session.names, last)
      }
      try {
        context.types.type(last.type).parse(text, last.typmod, context)
        return result(undefined)
      } catch (error) {
        if (error instanceof DbError && inputErrors.test(error.sqlstate)) return result(error)
        throw error
      }
    }
  }
}

export function registerInputFunctions(): void {
  const names = ['message', 'detail', 'hint', 'sql_error_code']
  const types = names.map(() => builtinType(textOid))
  registerCode(
    'pg_input_is_valid',
    checking((error) => error === undefined),
  )
  registerCode(
    'pg_input_error_info',
    checking(
      (error) =>
        new SqlRecord(
          types,
          [error?.message, error?.detail, error?.hint, error?.sqlstate].map((field) => field ?? null),
          names,
        ),
    ),
  )
}
