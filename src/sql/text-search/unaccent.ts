/**
 * Texts without accents and other marks, by the rules of PostgreSQL's dictionary unaccent:
 *
 *   'Hôtel'  Hotel      'Straße'  Strasse      '½'  1/2
 *
 * The rules are data (catalog/data/unaccent_rules.json): a text, and all letters that it stands for.
 */
import unaccentRules from '../catalog/data/unaccent_rules.json' with { type: 'json' }
import { catalogCells } from '../types/catalog-table.ts'

let plainOf: ReadonlyMap<string, string> | undefined

function rules(): ReadonlyMap<string, string> {
  const out = new Map<string, string>()
  for (const row of unaccentRules.rows) {
    const [plain, letters] = catalogCells(row)
    for (const letter of letters!) out.set(letter, plain!)
  }
  return out
}

export function unaccent(text: string): string {
  plainOf ??= rules()
  const known = plainOf
  return text.replace(/[^\0-\x7f]/gu, (letter) => known.get(letter) ?? letter)
}
