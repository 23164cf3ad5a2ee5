/** What settings say to types and functions of the system, which know no session: their context follows SET. */

import { usualThresholds } from '../../functions/extensions/trigrams.ts'
import { dateStyleOf } from '../../types/datetime/date-styles.ts'
import { isKnownLocale } from '../../types/format-locale.ts'
import type { TypeContext } from '../../types/type.ts'

export function settleTypes(context: TypeContext, name: string, value: string): void {
  const thresholds = context.trigramThresholds ?? usualThresholds
  switch (name) {
    case 'TimeZone':
      context.timeZone = value
      break
    case 'DateStyle':
      context.dates = dateStyleOf(value)
      context.dateOrder = value.split(', ')[1] as TypeContext['dateOrder']
      break
    case 'IntervalStyle':
      context.intervalStyle = value as TypeContext['intervalStyle']
      break
    case 'extra_float_digits':
      context.extraFloatDigits = Number(value)
      break
    case 'lc_monetary':
    case 'lc_numeric':
    case 'lc_time':
      context.otherLocales = { ...context.otherLocales, [name]: isKnownLocale(value) ? undefined : value }
      break
    case 'quote_all_identifiers':
      context.quotesAllIdentifiers = value === 'on'
      break
    case 'bytea_output':
      context.byteaOutput = value as TypeContext['byteaOutput']
      break
    case 'default_text_search_config':
      context.textSearchConfig = value
      break
    case 'pg_trgm.similarity_threshold':
      context.trigramThresholds = { ...thresholds, similarity: Number(value) }
      break
    case 'pg_trgm.word_similarity_threshold':
      context.trigramThresholds = { ...thresholds, word: Number(value) }
      break
    case 'pg_trgm.strict_word_similarity_threshold':
      context.trigramThresholds = { ...thresholds, strict: Number(value) }
      break
  }
}
