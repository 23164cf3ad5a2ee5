/** token(partition key columns): the position of a partition on the ring. */
import { DbError } from '../../base/index.ts'
import { registerCode } from '../../sql/functions/registry.ts'
import { textOid, unknownOid } from '../../sql/types/oids.ts'
import type { Value } from '../../sql/types/type.ts'
import { keyCodec, tokenOfValues } from './row-codec.ts'

export const tokenFunctionOid = 15005

export function registerTokenFunction(): void {
  registerCode('lattice_token', (site, context) => {
    const types = site.argTypes.map((oid) => context.types.type(oid === unknownOid ? textOid : oid))
    if (site.variadicArray || types.some((type) => !type.ordered))
      throw new DbError('datatype_mismatch', 'token() takes the values of a partition key', {
        hint: 'Pass each column, or a value of its exact type.',
      })
    const codec = keyCodec(types)
    return (...values: Value[]) => tokenOfValues(codec, values)
  })
}
