import { hasOutOfLine } from '../../../encoding/index.ts'
import { ParameterTypes } from '../../bind/context.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { Execution } from '../../execute/execution.ts'
import { RowEncoder } from '../../execute/modify/row-encoder.ts'
import { RowDecoder } from '../../execute/scan/decoder.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { standaloneWriter } from '../../plan/modify/plan-modify.ts'
import type { UpdateProgram } from '../../plan/remote-update.ts'
import { plainContext, type Value } from '../../types/type.ts'
import type { WorkerContext } from '../contexts.ts'

type Run = (texts: readonly (string | null)[], key: Uint8Array, row: Uint8Array) => Uint8Array | undefined

export function compileUpdate(
  session: WorkerContext,
  descriptor: RelationDescriptor,
  { types, where, assignments }: UpdateProgram,
): Run {
  const builder = session.planBuilder(session.bindContext('', new ParameterTypes([...types])))
  const { writer, scope } = standaloneWriter(builder, descriptor)
  const test = where && compile(scope, where).eval
  const evals = assignments.map(([column, value]) => ({ column, value: compile(scope, value).eval }))
  const { access } = writer.options
  const columns = descriptor.columns.flatMap(({ number, dropped }) => (dropped ? [] : number))
  const decoder = RowDecoder.into(access, new Map(columns.map((number) => [number, number - 1])))
  const encoder = new RowEncoder(access, 2)
  const context = plainContext(session.types)
  // Immutable functions need no open transaction.
  const tx = session.transaction()
  session.block.abort()
  return (texts, key, row) => {
    if (hasOutOfLine(row, 0)) return undefined
    const values = texts.map((text, i) =>
      text === null ? null : context.types.type(types[i]).parse(text, -1, context),
    )
    const x = new Execution(builder.registers, values, tx, session)
    builder.running = x
    for (const reset of builder.resets) reset(x)
    const next: Value[] = descriptor.columns.map(() => null)
    decoder.decode(next, row, new DataView(row.buffer, row.byteOffset, row.length), 0)
    writer.load(x, next)
    if (test !== undefined && test(x) !== true) return undefined
    for (const { column, value } of evals) next[column - 1] = value(x)
    writer.complete(x, next)
    encoder.encode(x, next, key.length)
    return hasOutOfLine(encoder.bytes, 0) ? undefined : new Uint8Array(encoder.bytes.subarray(0, encoder.length))
  }
}
