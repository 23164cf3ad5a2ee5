/**
 * The elements of a JSON array as they were written: numbers beyond a double's precision, order of members and all, so that
 * what a client appends is what others read.
 *
 *   [ {"a":1}, 12345678901234567890 , "x,]" ]   →   {"a":1}  12345678901234567890  "x,]"
 *
 * Not here: whether the text is JSON; the caller has parsed it.
 */

/** @param array valid text of a JSON array, or of an object, whose elements are `"name": value`. */
export function elementsOf(array: string): string[] {
  const elements: string[] = []
  let depth = 0
  let start = array.search(/[[{]/) + 1
  for (let i = start - 1; i < array.length; i++) {
    const c = array.charCodeAt(i)
    if (c === 0x22) {
      i = endOfString(array, i)
    } else if (c === 0x5b || c === 0x7b) {
      depth++
    } else if (c === 0x5d || c === 0x7d) {
      depth--
      if (depth === 0) break
    } else if (c === 0x2c && depth === 1) {
      elements.push(array.slice(start, i).trim())
      start = i + 1
    }
  }
  const last = array.slice(start, array.trimEnd().length - 1).trim()
  if (last !== '') elements.push(last)
  return elements
}

/** Returns the text of a member that the object has. The last duplicate wins, as in JSON.parse. */
export function memberOf(object: string, name: string): string {
  const member = elementsOf(object).findLast((text) => JSON.parse(text.slice(0, endOfString(text, 0) + 1)) === name)!
  return member.slice(member.indexOf(':', endOfString(member, 0)) + 1).trim()
}

/**
 * Returns the compact form of `parsed`, so that a retry with other spacing is the same event; or `text` itself when the
 * compact form would rewrite a number.
 */
export function losslessJson(text: string, parsed: unknown): string {
  const token = /"|-?\d[\d.eE+-]*/g
  for (let match = token.exec(text); match !== null; match = token.exec(text)) {
    if (match[0] === '"') token.lastIndex = endOfString(text, match.index) + 1
    else if (String(Number(match[0])) !== match[0]) return text
  }
  return JSON.stringify(parsed)
}

/** Where the string that opens at `open` closes. */
function endOfString(text: string, open: number): number {
  for (let i = open + 1; ; i++) {
    const c = text.charCodeAt(i)
    if (c === 0x5c) i++
    else if (c === 0x22) return i
  }
}
