import { DbError } from '../base/index.ts'

/**
 * Replaces a database error's stack, which ends in a socket handler or in the engine, by the chain of functions that await
 * the failed call. Call it in the `catch` of an async function. An internal error keeps its own stack in `cause`.
 */
export function withCallerStack(error: unknown): unknown {
  if (error instanceof DbError && (error.code !== 'internal_error' || error.cause !== undefined))
    Error.captureStackTrace(error, withCallerStack)
  return error
}
