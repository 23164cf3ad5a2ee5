/** Converts the parsed arguments of SET to a setting's text. */
import { nameParts, quoteIdentifier } from '../../bind/type-name.ts'
import type { Node } from '../../parse/parser.ts'

/** The value written after SET name =. */
export function settingText(name: string, args: readonly Node[]): string {
  return args.map((arg) => argumentText(name, arg)).join(', ')
}

function argumentText(name: string, arg: Node): string {
  const cast = 'TypeCast' in arg ? arg.TypeCast : undefined
  const value = cast?.arg ?? arg
  if (!('A_Const' in value)) return ''
  const { sval, ival, boolval, fval } = value.A_Const
  if (sval !== undefined) {
    const text = sval.sval ?? ''
    // SET TIME ZONE INTERVAL '…'
    if (nameParts(cast?.typeName?.names ?? []).at(-1) === 'interval') return `INTERVAL ${text}`
    return name === 'search_path' ? quoteIdentifier(text) : text
  }
  if (ival !== undefined) return String(ival.ival ?? 0)
  if (boolval !== undefined) return boolval.boolval ? 'on' : 'off'
  return fval?.fval ?? ''
}
