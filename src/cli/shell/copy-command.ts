/** `\copy`: COPY between a table and a file of the shell's machine, with psql's syntax. */
import { createReadStream, createWriteStream } from 'node:fs'
import { homedir } from 'node:os'
import { pipeline } from 'node:stream/promises'
import { DbError } from '../../base/index.ts'
import { systemError } from '../../io/node/system-error.ts'
import { textOf } from '../../operations/import/files/data-file.ts'
import type { Input } from './input.ts'
import type { Runner } from './runner.ts'

/** A row with other columns than the table's, or a number or date in another notation. */
const misreadStates = /^22(P02|P04|007|008)$/
const importHint =
  'lattice import FILE --table NAME detects separators, title rows, and notations of numbers and dates.'

/** Finds FROM or TO outside parentheses and quotes. */
function parse(text: string): { subject: string; isFrom: boolean; place: string; options: string } {
  let depth = 0
  for (const { 0: token, index } of text.matchAll(/'[^']*'|"[^"]*"|[()]|[^\s()'"]+/g)) {
    depth += Number(token === '(') - Number(token === ')')
    if (depth > 0 || !/^(from|to)$/i.test(token)) continue
    const [, place, options] = /^\s*('(?:[^']|'')*'|[^\s;]+)(.*)$/s.exec(text.slice(index + token.length)) ?? []
    if (place === undefined) break
    return { subject: text.slice(0, index), isFrom: /^from$/i.test(token), place, options }
  }
  throw new DbError('syntax_error', '\\copy needs a table, FROM or TO, and a file', {
    hint: "Write it as \\copy people from 'people.csv' with (format csv, header).",
  })
}

export async function runCopy(runner: Runner, argument: string, input: Input): Promise<void> {
  const { subject, isFrom, place, options } = parse(argument)
  const statement = `copy ${subject} ${isFrom ? 'from stdin' : 'to stdout'}${options}`
  if (/^program$/i.test(place))
    throw new DbError('feature_not_supported', '\\copy does not run programs', {
      hint: 'Pipe the data through lattice sql -c "COPY … FROM STDIN" or "COPY … TO STDOUT".',
    })
  if (/^p?std(in|out)$/i.test(place)) return runner.statement(statement, input)
  const path = place
    .replace(/^'(.*)'$/s, (_, quoted: string) => quoted.replaceAll("''", "'"))
    .replace(/^~(?=\/)/, homedir())
  try {
    if (isFrom) {
      // The server decodes a file whose encoding the statement names.
      const isRaw = /\b(binary|encoding)\b/i.test(options.replace(/'[^']*'/g, ''))
      const data = isRaw ? createReadStream(path) : asUtf8(path, runner.options.encoding)
      return runner.show({ fields: undefined, rows: [], tag: await runner.session.copyIn(statement, data) })
    }
    const data = runner.session.copyOut(statement)
    // A statement that fails at once leaves an existing file as it is.
    const first = await data.next()
    const file = createWriteStream(path)
    if (!first.done) file.write(first.value)
    await pipeline(data, file)
  } catch (error) {
    if (isFrom && error instanceof DbError && misreadStates.test(error.sqlstate)) error.hint ??= importHint
    throw error instanceof DbError ? error : systemError(error, `${isFrom ? 'read' : 'write'} ${path}`)
  }
}

async function* asUtf8(path: string, encoding: string | undefined): AsyncIterable<Uint8Array> {
  for await (const text of textOf({ name: path, bytes: () => createReadStream(path) }, encoding))
    yield Buffer.from(text)
}
