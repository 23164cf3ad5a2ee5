/** A session's names for reg* values, with a variant for stored text that depends on neither its search path nor its privileges. */
import { ParameterTypes } from '../bind/context.ts'
import { Rights } from '../catalog/privileges.ts'
import type { CatalogNames } from '../types/type.ts'
import { RegNames } from './reg-names.ts'

export function catalogNames(session: ConstructorParameters<typeof RegNames>[0]): CatalogNames {
  const portable = (): CatalogNames => {
    const own = session.bindContext('', new ParameterTypes([], false))
    const rights = new Rights(session.catalog, { ...own.names.rights.role, superuser: true })
    const names = { ...own.names, rights, searchPath: ['public'], temporarySchema: 0 }
    const replaced = { names, bindContext: () => ({ ...own, names }) }
    return new RegNames(new Proxy(session, { get: (_, key) => Reflect.get(key in replaced ? replaced : session, key) }))
  }
  return Object.assign(new RegNames(session), { portable })
}
