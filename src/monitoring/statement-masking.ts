/** Removes constants from SQL text: all of them for a fingerprint, or the strings of a statement that may hold a credential. */

/** Longer texts are truncated. */
const maxLength = 4096

const word = String.raw`[a-z_\u0080-\uffff][\w\u0080-\uffff]*`
/** A nested comment takes the rest of the text, which is safer than guessing its end. */
const comments = String.raw`--[^\n\r]*|/\*(?:(?!/\*|\*/).)*(?:\*/|.*)`
const strings = [
  String.raw`e'(?:[^'\\]|''|\\.?)*'?`,
  String.raw`(?<=escape )'\\'`,
  // So does a backslash before a quote, whose meaning depends on standard_conforming_strings.
  String.raw`'(?:[^'\\]|''|\\(?!'))*(?:'|.*)`,
  String.raw`\$(${word}|)\$.*?(?:\$\3\$|$)`,
].join('|')
const names = String.raw`"(?:[^"]|"")*"?|[a-z_$\u0080-\uffff][\w$\u0080-\uffff]*`
const numbers = String.raw`(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?`
const token = new RegExp(`(${comments})|(${strings})|${names}|(${numbers})`, 'gis')

const credentialHint = /passw|secret|token|crypt|hmac|api_?key|access_key|\bconnection\b|:\/\//i

/** Statements that differ only in constants, comments, spacing or the length of a list have the same fingerprint. */
export function fingerprint(text: string): string {
  return text
    .slice(0, maxLength)
    .replace(token, (all, comment, string, _tag, number) =>
      comment !== undefined ? ' ' : string !== undefined || number !== undefined ? '?' : all,
    )
    .replace(/\s+/g, ' ')
    .replace(/\?(?: ?, ?\?)+/g, '?, ...')
    .replace(/(\(\?(?:, \.\.\.)?\))(?: ?, ?\1)+/g, '$1, ...')
    .replace(/^ | ?;? ?$/g, '')
}

export function mayHoldCredentials(text: string): boolean {
  return credentialHint.test(text)
}

export function hideStrings(text: string): string {
  return text.replace(token, (all, comment, string) =>
    comment !== undefined ? ' ' : string !== undefined ? "'<redacted>'" : all,
  )
}

/** The text of a statement as diagnostics show it. */
export function redactStatement(text: string): string {
  const shown = text.slice(0, maxLength)
  return mayHoldCredentials(text) ? hideStrings(shown) : shown
}

/** Hides the user information and the parameters of every URL in a log message. */
export function redactUrls(text: string): string {
  return text.replace(/:\/\/[^\s"']+/g, (url) => url.replace(/\/\/.*@/, '//').replace(/\?.*/, '?redacted'))
}

const secretHint =
  /\b(?:password|connection)\s*(?:e?'|u&'|\$|\/\*|--)|crypt\s*\(|hmac\s*\(|secret_access_key|session_token|access_key_id|:\/\/[^\s'@]{0,1024}@/i

/** The text as PostgreSQL's views show it: unchanged, unless it has a password, a key or a URL with credentials. */
export function hideSecrets(text: string): string {
  return secretHint.test(text) ? hideStrings(text.slice(0, maxLength)) : text
}
