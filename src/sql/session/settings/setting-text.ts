/** Converts the parsed arguments of SET to a setting's text. */
import { quoteIdentifier } from '../../bind/type-name.ts'

/** The value written after SET name =. */
export function settingText(name: string, args: any): string {
  return (args as any[])
    .map((a) => {
      const c = a.A_Const ?? a.TypeCast?.arg?.A_Const
      if (c === undefined) return ''
      // SET TIME ZONE INTERVAL '…'
      if (
        a.TypeCast !== undefined &&
        c.sval !== undefined &&
        a.TypeCast.typeName?.names?.at(-1)?.String?.sval === 'interval'
      )
        return `INTERVAL ${c.sval.sval ?? ''}`
      if (c.sval !== undefined) return name === 'search_path' ? quoteIdentifier(c.sval.sval ?? '') : (c.sval.sval ?? '')
      if (c.ival !== undefined) return String(c.ival.ival ?? 0)
      if (c.boolval !== undefined) return c.boolval.boolval ? 'on' : 'off'
      return c.fval?.fval ?? ''
    })
    .join(', ')
}
