/**
 * The shell's backslash commands.
 *
 * Not here: those that look into the catalog (catalog-commands.ts).
 */

import { DbError } from '../../base/index.ts'
import { describeRelations, listingQuery } from './catalog-commands.ts'
import { runCopy } from './copy-command.ts'
import { Input } from './input.ts'
import type { ExtraCommand, Runner } from './runner.ts'
import { readScript } from './script-text.ts'
import type { Piece } from './splitter.ts'
import type { TableFormat } from './table.ts'

/** Name, what follows it, what it does. */
const help: readonly (readonly [name: string, argument: string, says: string])[] = [
  ['\\?', '', 'show this help'],
  ['\\q', '', 'quit'],
  ['\\g', '', 'run the current statement'],
  ['\\gx', '', 'run it with expanded output'],
  ['\\r', '', 'clear the current statement'],
  ['\\d', '[PATTERN]', 'describe relations, or list them'],
  ['\\dt', '[PATTERN]', 'list tables'],
  ['\\di', '[PATTERN]', 'list indexes'],
  ['\\dv', '[PATTERN]', 'list views'],
  ['\\ds', '[PATTERN]', 'list sequences'],
  ['\\df', '[PATTERN]', 'list functions'],
  ['\\dn', '', 'list schemas'],
  ['\\dT', '', 'list types'],
  ['\\du', '', 'list roles'],
  ['\\l', '', 'list databases'],
  ['\\c', '[DATABASE]', 'connect to another database, or reconnect'],
  ['\\conninfo', '', 'show the current connection'],
  ['\\x', '[on|off|auto]', 'expanded output'],
  ['\\format', '[table|expanded|auto|csv|json]', 'set the output format'],
  ['\\timing', '[on|off]', 'show execution times'],
  ['\\verbose', '[on|off]', 'show SQLSTATE and object names in errors'],
  ['\\i', 'FILE', 'run a file'],
  ['\\copy', 'TABLE FROM|TO FILE', 'run COPY with a file of this machine'],
  ['\\echo', 'TEXT', 'print text'],
  ['\\encoding', '', 'show the client encoding'],
  ['\\restrict', 'KEY', 'disable backslash commands, as in a dump'],
  ['\\unrestrict', 'KEY', 'enable them again'],
]

export const commandNames: readonly string[] = help.map(([name]) => name)
const formats: readonly string[] = ['table', 'expanded', 'auto', 'csv', 'json']
const deepestFile = 20
let fileDepth = 0

/** Runs a command. False when it failed in a way that has been shown. */
export async function runCommand(runner: Runner, piece: Piece & { kind: 'command' }, input: Input): Promise<boolean> {
  const [name, ...rest] = piece.text.replace(/;\s*$/, '').trim().split(/\s+/)
  const argument = rest.join(' ')
  const { options } = runner
  const { screen } = options
  if (runner.restrictionKey !== undefined && name !== '\\unrestrict') {
    throw new DbError('insufficient_privilege', `${name} is not allowed between \\restrict and \\unrestrict`)
  }
  switch (name) {
    case '\\restrict':
      if (argument === '') throw new DbError('invalid_parameter_value', '\\restrict needs a key')
      runner.restrictionKey = argument
      return true
    case '\\unrestrict':
      if (argument !== runner.restrictionKey) {
        throw new DbError('invalid_parameter_value', '\\unrestrict needs the key of the preceding \\restrict')
      }
      runner.restrictionKey = undefined
      return true
    case '\\g':
    case '\\gx':
      if (piece.before !== '') await runner.statement(piece.before, input, name === '\\gx' ? 'expanded' : undefined)
      return true
    case '\\r':
      return true
    case '\\q':
      runner.quit = true
      return true
    case '\\?':
      screen.write(helpText(options.commands))
      return true
    case '\\x':
      options.format = expanded(argument, options.format)
      screen.write(
        `Expanded display is ${options.format === 'expanded' ? 'on' : options.format === 'auto' ? 'automatic' : 'off'}.\n`,
      )
      return true
    case '\\format':
      options.format = format(argument)
      return true
    case '\\timing':
      options.timing = toggled(argument, options.timing)
      screen.write(`Timing is ${options.timing ? 'on' : 'off'}.\n`)
      return true
    case '\\verbose':
      options.verbose = toggled(argument, options.verbose)
      return true
    case '\\echo':
      screen.write(argument.replace(/^'(.*)'$/, '$1') + '\n')
      return true
    case '\\c':
    case '\\connect':
      await runner.reconnect(databaseOf(argument) || runner.session.database)
      screen.write(`You are now connected to database "${runner.session.database}" as user "${runner.session.user}".\n`)
      return true
    case '\\encoding':
      if (argument === '') screen.write('UTF8\n')
      else if (!/^(utf-?8|sql_ascii)$/i.test(argument)) {
        throw new DbError('feature_not_supported', 'the client encoding is always UTF8', {
          hint: 'Name the encoding of a file with --encoding.',
        })
      }
      return true
    case '\\conninfo':
      screen.write(connection(runner))
      return true
    case '\\copy':
      await runCopy(runner, piece.text.trim().slice(name.length), input)
      return true
    case '\\i':
      return runFile(runner, argument)
    default: {
      const extra = options.commands?.get(name)
      if (extra === undefined) return lookUp(runner, name, argument)
      await extra.run(argument)
      return true
    }
  }
}

/** pg_dump --create writes an unusual name as: -reuse-previous=on "dbname='name'" */
function databaseOf(argument: string): string {
  const quoted = /^-reuse-previous=on "dbname='(.*)'"$/.exec(argument)
  return quoted === null ? argument.replaceAll('"', '') : quoted[1].replaceAll('""', '"').replace(/\\(.)/g, '$1')
}

function connection({ session }: Runner): string {
  const version = session.setting('server_version') ?? 'unknown'
  return `Connected to database "${session.database}" as user "${session.user}" (server ${version}).\n`
}

function toggled(argument: string, now: boolean): boolean {
  return argument === '' ? !now : /^(on|true|1)$/i.test(argument)
}

function expanded(argument: string, now: TableFormat): TableFormat {
  if (argument === 'auto') return 'auto'
  return toggled(argument, now === 'expanded') ? 'expanded' : 'table'
}

function format(argument: string): TableFormat {
  if (formats.includes(argument)) return argument as TableFormat
  throw new DbError('invalid_parameter_value', `unknown format: "${argument}"`, {
    hint: `Use one of ${formats.join(', ')}.`,
  })
}

async function runFile(runner: Runner, path: string): Promise<boolean> {
  if (path === '') throw new DbError('invalid_parameter_value', '\\i needs a file name')
  if (fileDepth >= deepestFile)
    throw new DbError('statement_too_complex', `\\i is nested more than ${deepestFile} levels deep`)
  const script = readScript(path.replace(/^'(.*)'$/, '$1'), runner.options.encoding)
  fileDepth++
  try {
    return await runner.runAll(Input.from(script), true)
  } finally {
    fileDepth--
    await script.return?.()
  }
}

async function lookUp(runner: Runner, command: string, argument: string): Promise<boolean> {
  const name = command.replace(/\+$/, '')
  if (name === '\\d' && argument !== '') {
    runner.options.screen.write(await describeRelations(runner.session, argument, runner.style))
    return true
  }
  const query = listingQuery(name, argument)
  if (query === undefined) throw new DbError('syntax_error', `invalid command ${command}; \\? lists the commands`)
  for (const result of await runner.session.script(query)) runner.show(result)
  return true
}

function helpText(extra: ReadonlyMap<string, ExtraCommand> = new Map()): string {
  const all = [...help, ...[...extra].map(([name, { argument, says }]) => [name, argument, says] as const)]
  const left = all.map(([name, argument]) => (argument === '' ? name : `${name} ${argument}`))
  const width = Math.max(...left.map((text) => text.length))
  const lines = all.map(([, , says], i) => `  ${left[i].padEnd(width)}  ${says}`)
  return lines.join('\n') + '\n\nA statement ends with a semicolon and may span several lines.\n'
}
