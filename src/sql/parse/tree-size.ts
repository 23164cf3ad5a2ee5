/** Estimates the memory that a text needs as a statement, before it is parsed. */

/** Estimate: a name, literal or operator in the grammar's memory, as JSON, as a parse tree, bound and planned. */
const termBytes = 800
/** Estimate: the copies of a character on that way. */
const characterBytes = 10

/** Matches a term, or the opening of a comment or a quoted text. */
const token = /--|\/\*|[eE]?'|"|\$(?:[a-zA-Z_]\w*)?\$|[\w$\u0080-\uffff]+|[^\s,()]/g

/** Returns the position after the comment or quoted text that `opening` begins, or `from` for any other token. */
function skip(text: string, opening: string, from: number): number {
  if (opening === "e'" || opening === "E'") {
    while (from < text.length && text[from] !== "'") from += text[from] === '\\' ? 2 : 1
    return from + 1
  }
  const isQuote =
    opening === "'" || opening === '"' || (opening[0] === '$' && opening.length > 1 && opening.endsWith('$'))
  const closing = isQuote ? opening : opening === '--' ? '\n' : opening === '/*' ? '*/' : undefined
  if (closing === undefined) return from
  const end = text.indexOf(closing, from)
  return end < 0 ? text.length : end + closing.length
}

/** Returns bytes. It stops counting above `most`. */
export function statementBytes(text: string, most = Number.POSITIVE_INFINITY): number {
  let bytes = characterBytes * text.length
  token.lastIndex = 0
  for (let match = token.exec(text); match !== null && bytes <= most; match = token.exec(text)) {
    token.lastIndex = skip(text, match[0], token.lastIndex)
    bytes += termBytes
  }
  return bytes
}
