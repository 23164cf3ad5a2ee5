/** Which function, procedure or aggregate a command means: by name and arguments, or by name alone when there is one. */

import { DbError } from '../../../base/index.ts'
import { candidatesNamed, signature } from '../../bind/calls.ts'
import { nameParts, resolveTypeName } from '../../bind/type-name.ts'
import type { FunctionDescriptor } from '../../catalog/descriptors.ts'
import { extensionOf } from '../../catalog/extensions.ts'
import { effectivePath, requireSchema } from '../../catalog/names.ts'
import type { FunctionRow } from '../../functions/function.ts'
import { requireOwner } from '../access/privileges.ts'
import { contextOf, type DdlContext } from '../context.ts'

/** OBJECT_ROUTINE: whatever it is. */
export type RoutineKind = 'OBJECT_FUNCTION' | 'OBJECT_PROCEDURE' | 'OBJECT_ROUTINE' | 'OBJECT_AGGREGATE'

const words: Readonly<Record<RoutineKind, string>> = {
  OBJECT_FUNCTION: 'function',
  OBJECT_PROCEDURE: 'procedure',
  OBJECT_ROUTINE: 'routine',
  OBJECT_AGGREGATE: 'aggregate',
}

/** Among several of one name those of another kind are passed over. */
function mayBe(f: FunctionDescriptor, kind: RoutineKind): boolean {
  return kind === 'OBJECT_ROUTINE' || (kind === 'OBJECT_PROCEDURE') === (f.prokind === 'p')
}

export function isRoutine(kind: string): kind is RoutineKind {
  return kind in words
}

/** "drop function", "alter procedure": how a command says it. */
export function wordOf(kind: RoutineKind): string {
  return words[kind]
}

/** Raises undefined_function, ambiguous_function, wrong_object_type. */
export function routineOf(session: DdlContext, node: any, kind: RoutineKind): FunctionDescriptor {
  const found = findRoutine(session, node, kind)
  if (found !== undefined) return found
  const parts = nameParts(node.objname)
  const word = kind === 'OBJECT_ROUTINE' ? 'function' : words[kind]
  throw new DbError(
    'undefined_function',
    node.args_unspecified
      ? `could not find a${/^a/.test(word) ? 'n' : ''} ${word} named "${parts.join('.')}"`
      : `${word} ${signature(contextOf(session), parts, argumentTypes(session, node))} does not exist`,
  )
}

/** The same of one that the session may change. @param shown what the error calls it; undefined: as it is written */
export function ownRoutine(
  session: DdlContext,
  node: any,
  kind: RoutineKind,
  shown?: (f: FunctionDescriptor) => string,
): FunctionDescriptor {
  const f = routineOf(session, node, kind)
  requireOwner(session, f.owner, `${words[kind]} ${shown?.(f) ?? nameParts(node.objname).join('.')}`)
  return f
}

function argumentTypes(session: DdlContext, node: any): number[] {
  const context = contextOf(session)
  return ((node.objargs ?? []) as any[]).map((a) => resolveTypeName(context, a.TypeName).type)
}

/** The function of an extension that a command means. */
export function partNamed(session: DdlContext, node: any): number | undefined {
  const types = node.args_unspecified ? undefined : String(argumentTypes(session, node))
  return candidatesNamed(contextOf(session), nameParts(node.objname)).find(
    (f) => extensionOf(f.oid) !== undefined && (types === undefined || String(f.args) === types),
  )?.oid
}

/** Returns the built-in or extension function that a command names, unless a user's function comes first in the path. */
export function builtinNamed(session: DdlContext, node: any): FunctionRow | undefined {
  const parts = nameParts(node.objname)
  const types = node.args_unspecified ? undefined : String(argumentTypes(session, node))
  const found = candidatesNamed(contextOf(session), parts).filter(
    (f) => types === undefined || String(f.args) === types,
  )
  if (found.length === 0 || session.catalog.function(found[0].oid) !== undefined) return undefined
  if (types === undefined && found.length > 1)
    throw new DbError('ambiguous_function', `function name "${parts.join('.')}" is not unique`, {
      hint: 'Specify the argument list to select the function unambiguously.',
    })
  return found[0]
}

/** Undefined when there is none. Raises ambiguous_function, wrong_object_type. */
export function findRoutine(session: DdlContext, node: any, kind: RoutineKind): FunctionDescriptor | undefined {
  const parts = nameParts(node.objname)
  const name = parts[parts.length - 1]
  const path = parts.length > 1 ? [requireSchema(session.names, parts[parts.length - 2])] : effectivePath(session.names)
  const named = path.flatMap((schema) => session.catalog.functionsNamed(name, schema))
  if (node.args_unspecified) {
    const found = named.filter((f) => mayBe(f, kind))
    if (found.length > 1)
      throw new DbError('ambiguous_function', `${words[kind]} name "${parts.join('.')}" is not unique`, {
        hint: `Specify the argument list to select the ${words[kind]} unambiguously.`,
      })
    return found[0]
  }
  const types = argumentTypes(session, node)
  const takes = (args: FunctionDescriptor['args']) =>
    args.length === types.length && args.every((a, i) => a.type === types[i])
  const found =
    named.find((f) => takes(f.args.filter((a) => a.mode !== 'o' && a.mode !== 't'))) ??
    named.find((f) => f.prokind === 'p' && takes(f.args))
  if (found === undefined) return undefined
  const shown = signature(contextOf(session), parts, types)
  if (!mayBe(found, kind)) throw new DbError('wrong_object_type', `${shown} is not a ${words[kind]}`)
  if (kind === 'OBJECT_AGGREGATE' && found.prokind !== 'a')
    throw new DbError('wrong_object_type', `function ${shown} is not an aggregate`)
  return found
}
