/**
 * Calls that change a setting for each row, such as `enter_tenant(t.id)`. A gateway must not read rows ahead of such a call's
 * consumers, which would see a later row's setting.
 */

import { contains } from '../../bind/function-call.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Func, SetReturning } from '../../query.ts'
import type { PlanBuilder, PlanScope } from '../scope.ts'

const setConfigOid = 2078
const setsInText = /\bset_config\b|\bset\s+(local|session|role|time\s*zone|search_path|\w+\.\w+)\b/i

/** Searches the function's body and those of the functions that it names. SQL that is built at run time may escape it. */
function mayChangeSetting(catalog: Catalog, func: number): boolean {
  const reached = new Set([func])
  for (const oid of reached) {
    const { body = '', sqlBody = {} } = catalog.function(oid) ?? {}
    if (oid === setConfigOid || setsInText.test(body)) return true
    for (const [, name] of body.matchAll(/\b(\w+)"?\s*\(/g))
      for (const f of [name, name.toLowerCase()].flatMap((spelling) => catalog.functionsNamed(spelling)))
        reached.add(f.oid)
    for (const [, called] of JSON.stringify(sqlBody).matchAll(/"func":(\d+)/g)) reached.add(Number(called))
  }
  return false
}

/** Call it for each volatile call of a plan. */
export function noteSettingChanges({ builder }: PlanScope, call: Func | SetReturning): void {
  if (builder.clustered && contains(call, 'var')) noteRowFunction(builder, call.func)
}

/** Call it for a function that runs for each row. */
export function noteRowFunction(builder: PlanBuilder, func: number): void {
  if (!builder.clustered || !mayChangeSetting(builder.context.names.catalog, func)) return
  builder.resets.push((x) => {
    x.readsAhead = false
  })
}
