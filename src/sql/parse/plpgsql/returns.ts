/** Checks a RETURN statement against the declared result of its routine (PostgreSQL manual, 43.6.1). */
import { DbError } from '../../../base/index.ts'

export interface RoutineResult {
  /** `outputs`: the routine has OUT, INOUT or TABLE parameters. `procedure`: a procedure without them. */
  readonly kind: 'value' | 'void' | 'outputs' | 'procedure'
  readonly set: boolean
}

/** Raises datatype_mismatch or syntax_error. */
export function checkReturn(
  { kind, set }: RoutineResult,
  form: 'RETURN' | 'RETURN NEXT' | 'RETURN QUERY',
  hasValue: boolean,
): void {
  const mismatch = (message: string, hint?: string): DbError => new DbError('datatype_mismatch', message, { hint })
  if (form !== 'RETURN' && !set) throw mismatch(`cannot use ${form} in a non-SETOF function`)
  if (form === 'RETURN QUERY') return
  if (!hasValue) {
    const needsValue = form === 'RETURN' ? kind === 'value' && !set : kind !== 'outputs'
    if (needsValue) throw new DbError('syntax_error', 'missing expression at or near ";"')
    return
  }
  const refusal = `${form} cannot have a parameter in`
  if (form === 'RETURN' && set) throw mismatch(`${refusal} function returning set`, 'Use RETURN NEXT or RETURN QUERY.')
  if (kind === 'outputs') throw mismatch(`${refusal} function with OUT parameters`)
  if (kind === 'procedure') throw new DbError('syntax_error', `${refusal} a procedure`)
  if (kind === 'void' && !set) throw mismatch(`${refusal} function returning void`)
}
