/** A lexer that blanks out comments and quoted text in one pass, so that each remaining semicolon ends a statement. */

/** Without these, a text is one statement that begins with its first word. */
const structure = /;|--|\/\*/
/** Words are tokens too, because `$` and `e` begin a literal only outside one. */
const token =
  /--[^\r\n]*|\/\*|[eE]?'|"|\$(?:[A-Za-z_\x80-\uffff][\w\x80-\uffff]*)?\$|[A-Za-z_\x80-\uffff][\w$\x80-\uffff]*/g
const commentMark = /\/\*|\*\//g
const escapeOrQuote = /\\[\s\S]|''?/g

/** Each comment becomes a space, and each literal or quoted name a question mark. */
export function outlineOf(text: string): string {
  if (!structure.test(text)) return text
  let [outline, copied] = ['', 0]
  token.lastIndex = 0
  for (let match = token.exec(text); match !== null; match = token.exec(text)) {
    const [opening] = match
    const isComment = opening[0] === '-' || opening[0] === '/'
    if (!isComment && opening[0] !== '$' && opening !== '"' && !opening.endsWith("'")) continue
    outline += text.slice(copied, match.index) + (isComment ? ' ' : '?')
    copied = token.lastIndex = endOf(text, opening, token.lastIndex)
  }
  return outline + text.slice(copied)
}

/** Returns the position after the comment or quoted text whose opening ends at `at`. */
function endOf(text: string, opening: string, at: number): number {
  if (opening[0] === '-') return at
  if (opening !== '/*' && opening.toLowerCase() !== "e'") {
    const end = text.indexOf(opening, at)
    return end < 0 ? text.length : end + opening.length
  }
  const marks = opening === '/*' ? commentMark : escapeOrQuote
  marks.lastIndex = at
  for (let depth = 1, mark = marks.exec(text); mark !== null; mark = marks.exec(text)) {
    if (mark[0] === '/*') depth++
    else if ((mark[0] === '*/' || mark[0] === "'") && --depth === 0) return marks.lastIndex
  }
  return text.length
}
