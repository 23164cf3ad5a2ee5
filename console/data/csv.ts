/** CSV export (RFC 4180) that a spreadsheet cannot mistake for formulas. */

const plainNumber = /^[-+]?\d+(\.\d+)?(e[-+]?\d+)?$/i

/** NULL is an empty field, and the empty string is quoted, as in COPY. */
function field(value: string | null): string {
  if (value === null) return ''
  const text = /^(\s*[=+\-@＝＋－＠]|[\t\r\n])/.test(value) && !plainNumber.test(value) ? `'${value}` : value
  // Some locales split fields at semicolons or tabs.
  return text === '' || /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

export function toCsv(header: readonly string[], rows: readonly (readonly (string | null)[])[]): Blob {
  const line = (row: readonly (string | null)[]) => `${row.map(field).join(',')}\r\n`
  // The byte order mark makes Excel read UTF-8.
  const parts = [`\ufeff${line(header)}`]
  for (let i = 0; i < rows.length; i += 10_000)
    parts.push(
      rows
        .slice(i, i + 10_000)
        .map(line)
        .join(''),
    )
  return new Blob(parts, { type: 'text/csv;charset=utf-8' })
}
