/** Values as statistics keep them. ANALYZE takes no lock, so they may be of the type that a column had before. */
import { DbError } from '../../base/index.ts'
import { plainContext, type Type, type TypeContext, type Value } from '../types/type.ts'

/** NULL for a text that is no value of the type. */
export function sampledValue(type: Type, text: string, context: TypeContext): Value {
  try {
    return type.parse(text, -1, plainContext(context))
  } catch (error) {
    if (error instanceof DbError) return null
    throw error
  }
}
