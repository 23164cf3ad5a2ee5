/** Prepares text for a collection's text index, and for `$text`. */

/**
 * Removes accents, and puts a space for all that separates words in MongoDB. PostgreSQL's parser would keep an address, a path
 * or a decimal number whole, and would split at an underscore, which therefore becomes a letter.
 */
export function foldWords(text: string): string {
  return text
    .normalize('NFD')
    .replace(/(?=\p{M})\p{Diacritic}/gu, '')
    .normalize('NFC')
    .replace(/[^\p{L}\p{M}\p{N}_]+/gu, ' ')
    .replaceAll('_', '\u01c0')
}
