/** array_sort, array_reverse, array_shuffle and array_sample. They reorder the slices of an array's first dimension. */

import { charge, DbError, reserve } from '../../base/index.ts'
import { arrayOf, SqlArray } from '../types/container/array.ts'
import type { TypeContext } from '../types/type.ts'
import type { FunctionCode, FunctionMaker } from './function.ts'

function slicesOf({ elementOid, dimensions, items }: SqlArray): SqlArray[] {
  const [count = 0] = dimensions
  const size = items.length / count
  return Array.from({ length: count }, (_, i) => {
    reserve(256)
    return arrayOf(elementOid, items.slice(i * size, (i + 1) * size))
  })
}

function joined(
  { elementOid, dimensions, lowerBounds }: SqlArray,
  slices: readonly SqlArray[],
  lower = lowerBounds[0],
): SqlArray {
  if (slices.length === 0) return arrayOf(elementOid, [])
  return new SqlArray(
    elementOid,
    dimensions.with(0, slices.length),
    lowerBounds.with(0, lower),
    slices.flatMap(({ items }) => items),
  )
}

/** The Fisher-Yates shuffle. */
function shuffled(array: SqlArray, context: TypeContext): SqlArray[] {
  const slices = slicesOf(array)
  for (let i = slices.length - 1; i > 0; i--) {
    const other = Math.floor(context.random() * (i + 1))
    const slice = slices[i]
    slices[i] = slices[other]
    slices[other] = slice
  }
  return slices
}

const sort: FunctionMaker = ({ argTypes, orderedType }, { types }) => {
  const type = orderedType ?? types.type(argTypes[0])
  const element = types.type(type.element)
  return (array: SqlArray, descending: unknown, nullsFirst: unknown) => {
    if (!element.ordered && array.dimensions[0] > 1)
      throw new DbError('feature_not_supported', `could not identify a comparison function for type ${element.name}`)
    const sign = descending === true ? -1 : 1
    const nullSign = argTypes.length < 3 ? sign : nullsFirst ? -1 : 1
    const isNull = ({ items }: SqlArray): number => Number(array.dimensions.length === 1 && items[0] === null)
    const slices = slicesOf(array).sort((a, b) => {
      charge(4 * a.items.length)
      return nullSign * (isNull(a) - isNull(b)) || sign * type.compare(a, b)
    })
    return joined(array, slices)
  }
}

export const arrayOrderMakers: Record<string, FunctionMaker> = {
  array_sort: sort,
  array_sort_order: sort,
  array_sort_order_nulls_first: sort,
}

export const arrayOrderCode: Record<string, FunctionCode> = {
  array_reverse: (array: SqlArray) => joined(array, slicesOf(array).reverse()),
  array_shuffle: (array: SqlArray, context: TypeContext) => joined(array, shuffled(array, context)),
  array_sample(array: SqlArray, count: number, context: TypeContext) {
    const [length = 0] = array.dimensions
    if (count < 0 || count > length)
      throw new DbError('invalid_parameter_value', `sample size must be between 0 and ${length}`)
    return joined(array, shuffled(array, context).slice(0, count), 1)
  },
}
