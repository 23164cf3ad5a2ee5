/** The grammar of the commands that a replication connection accepts beside SQL. */
import { DbError, type Timestamp } from '../../base/index.ts'
import { parseLsn } from '../../sql/types/commit-lsn.ts'
import { booleanOption, type OptionList, twoPhaseUnsupported } from './pgoutput-options.ts'

export type SnapshotAction = 'export' | 'use' | 'nothing'

export type ReplicationCommand =
  | { readonly kind: 'identify' }
  | {
      readonly kind: 'create'
      readonly slot: string
      readonly plugin: string
      readonly temporary: boolean
      readonly snapshot: SnapshotAction
    }
  | { readonly kind: 'drop'; readonly slot: string; readonly wait: boolean }
  | { readonly kind: 'start'; readonly slot: string; readonly after: Timestamp; readonly options: OptionList }

const commandWord =
  /^\s*(IDENTIFY_SYSTEM|(?:CREATE|DROP|READ|ALTER)_REPLICATION_SLOT|START_REPLICATION|TIMELINE_HISTORY|BASE_BACKUP)\b/i
/** Commands are short. The limit keeps the tokenizer's work small. */
const maxCommandLength = 65_536
const legacySnapshotWords = { EXPORT_SNAPSHOT: 'export', USE_SNAPSHOT: 'use', NOEXPORT_SNAPSHOT: 'nothing' }

class Tokens {
  readonly #tokens: string[]

  constructor(text: string) {
    this.#tokens = text.match(/"(?:[^"]|"")*"|'(?:[^']|'')*'|[\w/$]+|\S/g) ?? []
  }

  accept(word: string): boolean {
    return this.#tokens[0]?.toUpperCase() === word && this.#tokens.shift() !== undefined
  }

  expect(word: string): void {
    if (!this.accept(word)) throw this.#unexpected()
  }

  /** An identifier, a number or a string. */
  word(): string {
    const [token = ''] = this.#tokens
    if (!/^(\w|["'].)/s.test(token)) throw this.#unexpected()
    this.#tokens.shift()
    return /^\w/.test(token) ? token.toLowerCase() : token.slice(1, -1).replaceAll(token[0].repeat(2), token[0])
  }

  options(): [string, string | undefined][] {
    const options: [string, string | undefined][] = []
    if (!this.accept('(')) return options
    do options.push([this.word(), [',', ')'].includes(this.#tokens[0]) ? undefined : this.word()])
    while (this.accept(','))
    this.expect(')')
    return options
  }

  end(): void {
    this.accept(';')
    if (this.#tokens.length > 0) throw this.#unexpected()
  }

  #unexpected(): DbError {
    const place = this.#tokens.length === 0 ? 'at end of input' : `at or near "${this.#tokens[0]}"`
    return new DbError('syntax_error', `syntax error in replication command ${place}`)
  }
}

export function physicalUnsupported(what: string): DbError {
  return new DbError('feature_not_supported', `${what} is not supported`, {
    hint: 'Only logical replication with pgoutput is available. For a physical replica, add a node to the cluster.',
  })
}

/** Returns undefined for SQL. */
export function parseReplicationCommand(text: string): ReplicationCommand | undefined {
  const name = commandWord.exec(text)?.[1].toUpperCase()
  if (name === undefined) return undefined
  if (text.length > maxCommandLength) throw new DbError('program_limit_exceeded', 'the replication command is too long')
  const tokens = new Tokens(text)
  tokens.expect(name)
  const command = parseArguments(name, tokens)
  tokens.end()
  return command
}

function parseArguments(name: string, tokens: Tokens): ReplicationCommand {
  if (name === 'IDENTIFY_SYSTEM') return { kind: 'identify' }
  if (name === 'DROP_REPLICATION_SLOT') return { kind: 'drop', slot: tokens.word(), wait: tokens.accept('WAIT') }
  if (name === 'CREATE_REPLICATION_SLOT') return parseCreate(tokens)
  if (name !== 'START_REPLICATION') throw physicalUnsupported(name)
  const slot = tokens.accept('SLOT') ? tokens.word() : undefined
  if (slot === undefined || !tokens.accept('LOGICAL')) throw physicalUnsupported('physical replication')
  return { kind: 'start', slot, after: parseLsn(tokens.word(), 'LSN'), options: tokens.options() }
}

function parseCreate(tokens: Tokens): ReplicationCommand {
  const slot = tokens.word()
  const temporary = tokens.accept('TEMPORARY')
  if (tokens.accept('PHYSICAL')) throw physicalUnsupported('physical replication')
  tokens.expect('LOGICAL')
  const plugin = tokens.word()
  const options = tokens.options()
  for (const [word, action] of Object.entries(legacySnapshotWords))
    if (tokens.accept(word)) options.push(['snapshot', action])
  if (tokens.accept('TWO_PHASE') || booleanOption(options, 'two_phase')) throw twoPhaseUnsupported()
  const unknown = options.find(([name]) => name !== 'snapshot' && name !== 'two_phase')
  if (unknown !== undefined)
    throw new DbError('syntax_error', `unrecognized CREATE_REPLICATION_SLOT option: ${unknown[0]}`)
  const snapshot = new Map(options).get('snapshot') ?? 'export'
  if (snapshot !== 'export' && snapshot !== 'use' && snapshot !== 'nothing')
    throw new DbError(
      'invalid_parameter_value',
      `unrecognized value for CREATE_REPLICATION_SLOT option "snapshot": "${snapshot}"`,
    )
  return { kind: 'create', slot, plugin, temporary, snapshot }
}
