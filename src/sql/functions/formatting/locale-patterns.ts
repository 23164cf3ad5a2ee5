/** Refuses the template patterns that depend on a locale whose formats are unknown. */
import { type LocaleSetting, requireKnownLocale } from '../../types/format-locale.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import type { FunctionCode } from '../function.ts'

type Patterns = readonly (readonly [LocaleSetting, RegExp])[]

export const timePatterns: Patterns = [['lc_time', /TM(mon|day|dy)/i]]
export const numberPatterns: Patterns = [
  ['lc_numeric', /D|(?<!S)G/i],
  ['lc_monetary', /(?<!P)L/i],
]

/** @param functions each takes a value and a template */
export function checkingLocale(
  patterns: Patterns,
  functions: Record<string, FunctionCode>,
): Record<string, FunctionCode> {
  const checked =
    (code: FunctionCode): FunctionCode =>
    (value: Value, template: string, context: TypeContext) => {
      if (context.otherLocales !== undefined)
        for (const [setting, pattern] of patterns)
          if (pattern.test(template.replaceAll(/"[^"]*"/g, ' '))) requireKnownLocale(context, setting)
      return code(value, template, context)
    }
  return Object.fromEntries(Object.entries(functions).map(([name, code]) => [name, checked(code)]))
}
