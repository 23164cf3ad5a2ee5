/**
 * Connection URIs as libpq reads them: postgres://user:password@host:port,host:port/database?name=value&…
 *
 * A parameter overrides the same part of the URI, and libpq's variables apply where neither gives a value. Parameters that
 * libpq does not define go to the server as settings. Errors never quote text that may be part of a password.
 *
 * Not here: connecting (remote-channel.ts).
 */
import { DbError } from '../../base/index.ts'

const sslModes = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const
const channelBindings = ['disable', 'prefer', 'require'] as const
const sessionTargets = ['any', 'read-write', 'read-only', 'primary', 'standby', 'prefer-standby'] as const

export type SslMode = (typeof sslModes)[number]
export type SessionTarget = (typeof sessionTargets)[number]

export interface Host {
  /** Other names that its certificate may have under verify-full. */
  readonly aliases?: readonly string[]
  /** A name, an address or, with a leading '/', the directory of a Unix domain socket. */
  readonly host: string
  readonly port: number
}

export interface RemoteAddress {
  readonly hosts: readonly Host[]
  /** Whether each connection tries the hosts in random order. */
  readonly shuffleHosts: boolean
  readonly sessionTarget: SessionTarget
  /** This client's own parameter `discovery`. */
  readonly discovery?: boolean
  readonly user: string
  readonly password: string | undefined
  readonly database: string
  readonly sslMode: SslMode
  readonly channelBinding: (typeof channelBindings)[number]
  /** Paths of PEM files. */
  readonly authorityFile: string | undefined
  readonly certificateFile: string | undefined
  readonly keyFile: string | undefined
  /** Per host, for everything from name resolution to authentication. 0: no limit. */
  readonly connectTimeoutMs: number
  /** Idle time before TCP keepalive probes; 0 is the system's default. Undefined: no probes. */
  readonly keepAliveMs: number | undefined
  /** Settings for the startup message. */
  readonly parameters: ReadonlyMap<string, string>
}

export const defaultPort = 7432
const longestTimerMs = 2 ** 31 - 1

/** Socket options that Node cannot set. libpq, too, ignores them where the system lacks them. */
const unavailable = ['keepalives_interval', 'keepalives_count', 'tcp_user_timeout']
/** The other parameters of libpq, with the values that ask for nothing beyond what this client does. */
const unsupported: Readonly<Record<string, readonly string[]>> = {
  gssencmode: ['disable', 'prefer'],
  gssdelegation: ['0'],
  gsslib: [],
  hostaddr: [],
  krbsrvname: [],
  passfile: [],
  require_auth: [],
  requirepeer: [],
  service: [],
  ssl_max_protocol_version: [],
  ssl_min_protocol_version: ['TLSv1.2'],
  sslcertmode: ['allow'],
  sslcompression: ['0'],
  sslcrl: [],
  sslcrldir: [],
  sslnegotiation: ['postgres'],
  sslpassword: [],
  sslsni: ['1'],
}

const securityVariables = {
  PGPASSWORD: 'password',
  PGSSLMODE: 'sslmode',
  PGSSLROOTCERT: 'sslrootcert',
  PGSSLCERT: 'sslcert',
  PGSSLKEY: 'sslkey',
  PGSSLCERTMODE: 'sslcertmode',
  PGSSLCRL: 'sslcrl',
  PGSSLCRLDIR: 'sslcrldir',
  PGSSLMINPROTOCOLVERSION: 'ssl_min_protocol_version',
  PGCHANNELBINDING: 'channel_binding',
  PGGSSENCMODE: 'gssencmode',
  PGREQUIREAUTH: 'require_auth',
  PGREQUIREPEER: 'requirepeer',
  PGCONNECT_TIMEOUT: 'connect_timeout',
}
/** They usually describe a PostgreSQL server, so a connection to LatticeDB ignores them. */
const serverVariables = {
  PGHOST: 'host',
  PGHOSTADDR: 'hostaddr',
  PGPORT: 'port',
  PGUSER: 'user',
  PGDATABASE: 'dbname',
  PGOPTIONS: 'options',
  PGAPPNAME: 'application_name',
  PGTARGETSESSIONATTRS: 'target_session_attrs',
}

/** Returns the connection parameters that the environment sets. */
export function libpqDefaults(environment: NodeJS.ProcessEnv, which: 'all' | 'security'): Map<string, string> {
  const defaults = new Map<string, string>(environment.PGREQUIRESSL === '1' ? [['sslmode', 'require']] : [])
  for (const [variable, name] of Object.entries({ ...securityVariables, ...(which === 'all' && serverVariables) }))
    if (environment[variable]) defaults.set(name, environment[variable])
  return defaults
}

/** Returns the parts and parameters of a URI by libpq's names. An absent part is empty. */
export function connectionParameters(text: string): ReadonlyMap<string, string> {
  return new Options(text).rest
}

export function isConnectionString(target: string): boolean {
  return /^(postgres|postgresql|lattice):\/\//.test(target)
}

/** Throws invalid_parameter_value, or feature_not_supported for a parameter of libpq that this client lacks. */
export function parseConnectionString(text: string, usualPort = defaultPort): RemoteAddress {
  const options = new Options(text)
  const inherited = [...libpqDefaults(process.env, 'security')].filter(
    ([name]) => !options.rest.get(name) && !(name.startsWith('ssl') && options.rest.get('sslmode') === 'disable'),
  )
  for (const [name, value] of inherited) options.rest.set(name, value)
  for (const name of unavailable) options.number(name, 0)
  for (const [name, harmless] of Object.entries(unsupported)) {
    const value = options.take(name)
    if (value === undefined || harmless.includes(value)) continue
    const hint = harmless.length === 0 ? 'Remove it.' : `Remove it, or set it to ${harmless.join(' or ')}.`
    const detail = inherited.some(([one]) => one === name) ? 'Its environment variable is set.' : undefined
    throw new DbError('feature_not_supported', `connection parameter "${name}" is not supported`, { hint, detail })
  }
  const user = options.take('user') ?? 'lattice'
  const authority = options.take('sslrootcert')
  const sslMode = options.choice('sslmode', sslModes, authority === 'system' ? 'verify-full' : 'prefer')
  if (authority === 'system' && sslMode !== 'verify-full') {
    throw invalid(`sslrootcert=system cannot be used with sslmode=${sslMode}`, 'Use sslmode=verify-full.')
  }
  const milliseconds = (name: string, seconds: number) =>
    Math.min(longestTimerMs, Math.max(0, options.number(name, seconds) * 1000))
  const idleMs = milliseconds('keepalives_idle', 0)
  const fallbackName = options.take('fallback_application_name')
  const discovery = options.rest.has('discovery') && options.choice('discovery', ['true', 'false'], 'true')
  return {
    ...(discovery && { discovery: discovery === 'true' }),
    hosts: hostsOf(options, usualPort),
    shuffleHosts: options.choice('load_balance_hosts', ['disable', 'random'], 'disable') === 'random',
    sessionTarget: options.choice('target_session_attrs', sessionTargets, 'any'),
    user,
    password: options.take('password'),
    database: options.take('dbname') ?? user,
    sslMode,
    channelBinding: options.choice('channel_binding', channelBindings, 'prefer'),
    authorityFile: authority === 'system' ? undefined : authority,
    certificateFile: options.take('sslcert'),
    keyFile: options.take('sslkey'),
    connectTimeoutMs: milliseconds('connect_timeout', 10),
    keepAliveMs: options.number('keepalives', 1) === 0 ? undefined : idleMs,
    parameters: new Map([
      ...(fallbackName === undefined ? [] : [['application_name', fallbackName] as const]),
      ...options.rest,
    ]),
  }
}

/** The parts of a URI and its parameters, by libpq's names. */
class Options {
  /** Those not taken yet. */
  readonly rest = new Map<string, string>()
  /** An '@' after the credentials suggests an unescaped password, whose pieces may then be anywhere. */
  readonly #mayHoldPassword: boolean

  constructor(text: string) {
    // '#' and '?' are ordinary characters in credentials. Only '?name=' starts the parameters before an '@'.
    const match = /^\w+:\/\/(?:(?![^@:]*(?::\d+[^@]*)?\?\w+=)([^/@]*)@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(text)
    if (match === null) {
      throw invalid('not a connection string', 'Write it as postgres://user@127.0.0.1:7432/database.')
    }
    const [, credentials = '', authority, path = '', query = ''] = match
    this.#mayHoldPassword = `${authority}${path}${query}`.includes('@')
    const [user, ...password] = credentials.split(':')
    const hosts = authority.split(',').map((host) => {
      const parts = /^(?:\[([^\]]+)\]|([^:@[]*))(?::(\d*))?$/.exec(host)
      if (parts === null) throw this.invalid('invalid host in connection string', host, 'Write it as host:port.')
      return { host: parts[1] ?? parts[2], port: parts[3] ?? '' }
    })
    this.#set('user', user)
    this.#set('password', password.join(':'))
    this.#set('host', hosts.map(({ host }) => host).join(','))
    this.#set('port', hosts.map(({ port }) => port).join(','))
    this.#set('dbname', path)
    for (const parameter of query.split('&').filter((part) => part !== '')) {
      const [name, ...value] = parameter.split('=')
      if (value.length === 0) {
        throw invalid('a connection string parameter has no "="', 'Write "&" inside a value as %26.')
      }
      if (parameter === 'ssl=true') this.#set('sslmode', 'require')
      else this.#set(decode(name, 'a parameter name'), value.join('='))
    }
  }

  #set(name: string, encoded: string): void {
    this.rest.set(name, decode(encoded, this.#mayHoldPassword ? 'a value' : `"${name}"`))
  }

  /** Removes an option and returns its value. An empty value counts as absent. */
  take(name: string): string | undefined {
    const value = this.rest.get(name)
    this.rest.delete(name)
    return value || undefined
  }

  choice<T extends string>(name: string, choices: readonly T[], fallback: T): T {
    const value = this.take(name) ?? fallback
    const chosen = choices.find((choice) => choice === value)
    if (chosen === undefined) throw this.invalid(`invalid ${name} value`, value, `Use one of ${choices.join(', ')}.`)
    return chosen
  }

  number(name: string, fallback: number): number {
    const value = this.take(name) ?? String(fallback)
    if (!Number.isFinite(Number(value))) throw this.invalid(`invalid ${name} value`, value, 'Use a number.')
    return Number(value)
  }

  invalid(message: string, value: string, hint: string): DbError {
    if (!this.#mayHoldPassword && !/:\D/.test(value)) return invalid(`${message}: "${value}"`, hint)
    return invalid(message, `${hint} In a password, write "/" as %2F and "@" as %40.`)
  }
}

function hostsOf(options: Options, usualPort: number): Host[] {
  const hosts = (options.take('host') ?? '').split(',')
  const ports = (options.take('port') ?? '').split(',')
  if (ports.length > 1 && ports.length !== hosts.length) {
    throw invalid(`could not match ${ports.length} port numbers to ${hosts.length} hosts`, 'Give one, or one per host.')
  }
  return hosts.map((host, i) => {
    const text = (ports[i] ?? ports[0]) || String(usualPort)
    const port = /^\d+$/.test(text) ? Number(text) : 0
    if (port < 1 || port > 65535) throw options.invalid('invalid port number', text, 'Use a number from 1 to 65535.')
    return { host: host || '127.0.0.1', port }
  })
}

function decode(text: string, part: string): string {
  try {
    const decoded = decodeURIComponent(text)
    // A zero byte would end the value early in the startup message.
    if (!decoded.includes('\0')) return decoded
  } catch {}
  throw invalid(`invalid percent-encoding in ${part} of the connection string`, 'Write "%" as %25. %00 is not allowed.')
}

function invalid(message: string, hint: string): DbError {
  return new DbError('invalid_parameter_value', message, { hint })
}
