/** The session state needed to turn definitions back into SQL. */

import type { BindContext, ParameterTypes } from '../bind/context.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { NameScope } from '../catalog/names.ts'
import type { TypeContext } from '../types/type.ts'

export interface DeparseContext {
  readonly catalog: Catalog
  readonly names: NameScope
  readonly types: TypeContext
  bindContext(text: string, parameters: ParameterTypes): BindContext
}
