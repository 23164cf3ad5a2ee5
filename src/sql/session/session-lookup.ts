/** Finds the calling session from a built-in function's type context. */
import { DbError } from '../../base/index.ts'
import type { TypeContext } from '../types/type.ts'
import type { WorkerContext } from './contexts.ts'

const sessions = new WeakMap<TypeContext, { readonly session: WorkerContext }>()

export function bindSession(types: TypeContext, holder: { readonly session: WorkerContext }): void {
  sessions.set(types, holder)
}

/** Call it for each execution, never while compiling: sessions share plans. */
export function sessionOf(types: TypeContext): WorkerContext {
  const session = sessions.get(types)?.session
  if (session === undefined) throw new DbError('internal_error', 'a session function was called outside of a session')
  return session
}
