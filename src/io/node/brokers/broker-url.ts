/** Broker URLs: scheme://user:password@host:port,host:port/path?parameters. Errors never quote the URL. */
import { DbError } from '../../../base/index.ts'

export type BrokerKind = 'kafka' | 'amqp' | 'nats' | 'http'

export interface BrokerHost {
  readonly host: string
  readonly port: number
}

export interface BrokerUrl {
  readonly kind: BrokerKind
  /** The scheme, hosts, path and group. */
  readonly address: string
  readonly hosts: readonly BrokerHost[]
  /** Without outer slashes: the virtual host of RabbitMQ, or the path prefix of a proxy before a LatticeDB node. */
  readonly path: string
  readonly user: string | undefined
  readonly password: string | undefined
  readonly token: string | undefined
  /** The path of a NATS credentials file. */
  readonly creds: string | undefined
  readonly sasl: string | undefined
  /** Paths of PEM files. Undefined: no TLS. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string } | undefined
  readonly group: string
  readonly replicas: number | undefined
  readonly retentionBytes: number | undefined
  readonly timeoutMs: number
}

const schemes = new Map<string, { kind: BrokerKind; port: number; tls?: true }>([
  ['kafka', { kind: 'kafka', port: 9092 }],
  ['amqp', { kind: 'amqp', port: 5672 }],
  ['amqps', { kind: 'amqp', port: 5671, tls: true }],
  ['nats', { kind: 'nats', port: 4222 }],
  ['http', { kind: 'http', port: 7480 }],
  ['https', { kind: 'http', port: 7480, tls: true }],
])

const shared = ['group', 'timeout', 'retentionBytes', 'ca', 'cert', 'key']
const parametersOf: Record<BrokerKind, readonly string[]> = {
  kafka: [...shared, 'replicas', 'tls', 'sasl'],
  amqp: [...shared, 'replicas'],
  nats: [...shared, 'replicas', 'tls', 'token', 'creds'],
  http: [...shared, 'token'],
}
const mechanisms = ['plain', 'scram-sha-256', 'scram-sha-512']
const encodingHint = 'Percent-encode the characters @ / ? # & and % in user names, passwords and tokens.'

export function parseBrokerUrl(text: string): BrokerUrl {
  const parts = /^([a-z+]+):\/\/(?:([^:/?#]*)(?::([^/?#]*))?@)?([^@/?#]+)(?:\/([^@?#]*))?(?:\?([^#]*))?$/i.exec(text)
  if (parts === null) throw invalid('expected scheme://user:password@host:port?parameters', encodingHint)
  const [, schemeName, user, password, hostList, rawPath = '', query = ''] = parts
  const scheme = schemes.get(schemeName.toLowerCase())
  if (scheme === undefined) throw invalid('unknown scheme', `Use one of ${[...schemes.keys()].join(', ')}.`)
  const { kind } = scheme
  const hosts = hostList.split(',').map((host) => parseHost(host, scheme.port))
  const path = rawPath.replace(/\/$/, '')
  if (path !== '' && (kind === 'kafka' || kind === 'nats')) throw invalid(`a ${kind}:// URL has no path`)
  const parameters = parseParameters(query, parametersOf[kind])
  const { group = 'lattice', token, creds, sasl } = parameters
  if (!/^[a-z0-9][\w-]{0,62}$/i.test(group)) throw invalid('group must be 1 to 63 letters, digits, "-" or "_"')
  if (sasl !== undefined && !mechanisms.includes(sasl.toLowerCase()))
    throw invalid(`sasl must be one of ${mechanisms.join(', ')}`)
  if (sasl !== undefined && !user) throw invalid('sasl needs a user and a password')
  if ([user ?? password, token, creds].filter((given) => given !== undefined).length > 1)
    throw invalid('give only one of a user, token and creds')
  if (user !== undefined && password === undefined)
    throw invalid('a user needs a password', 'Write user:password@host, or pass a token as ?token=TOKEN.')
  const suffix = (path && `/${path}`) + (group === 'lattice' ? '' : `?group=${group}`)
  return {
    kind,
    address: `${schemeName.toLowerCase()}://${hosts.map(formatHost).join(',')}${suffix}`,
    hosts,
    path: kind === 'amqp' ? decode(path) : path,
    user: user && decode(user),
    password: password && decode(password),
    token,
    creds,
    sasl,
    tls: parseTls(parameters, kind, scheme.tls),
    group,
    replicas: integer(parameters, 'replicas', 1, 9),
    retentionBytes: integer(parameters, 'retentionBytes', 1 << 20, Number.MAX_SAFE_INTEGER),
    timeoutMs: (integer(parameters, 'timeout', 1, 600) ?? 15) * 1000,
  }
}

export function formatHost({ host, port }: BrokerHost): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

type Parameters = Record<string, string | undefined>

function parseHost(text: string, defaultPort: number): BrokerHost {
  const parts = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i.exec(text)
  const port = Number(parts?.[3] ?? defaultPort)
  if (parts === null || port < 1 || port > 65_535) throw invalid('a host or port is malformed', encodingHint)
  return { host: parts[1] ?? parts[2], port }
}

function parseParameters(query: string, known: readonly string[]): Parameters {
  const parameters: Parameters = {}
  for (const pair of query.split('&').filter(Boolean)) {
    const [name, ...value] = pair.split('=')
    // An unknown name may be the rest of a secret with an unencoded "&" or "?".
    if (!known.includes(name)) throw invalid('unknown parameter', `Valid parameters: ${known.join(', ')}.`)
    if (name in parameters || !value.join('')) throw invalid(`${name} needs exactly one value`)
    parameters[name] = decode(value.join('='))
  }
  return parameters
}

function parseTls({ tls, ca, cert, key }: Parameters, kind: BrokerKind, byScheme = false): BrokerUrl['tls'] {
  if (tls !== undefined && tls !== 'true' && tls !== 'false') throw invalid('tls must be true or false')
  if ((cert === undefined) !== (key === undefined)) throw invalid('cert and key must be given together')
  const hasFiles = ca !== undefined || cert !== undefined
  if (hasFiles && tls === 'false') throw invalid('ca, cert and key need TLS')
  if (hasFiles && !byScheme && (kind === 'amqp' || kind === 'http')) throw invalid(`ca, cert and key need ${kind}s://`)
  return byScheme || hasFiles || tls === 'true' ? { ca, cert, key } : undefined
}

function integer(parameters: Parameters, name: string, min: number, max: number): number | undefined {
  const text = parameters[name]
  if (text === undefined) return undefined
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
  throw invalid(`${name} must be an integer from ${min} to ${max}`)
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw invalid('malformed percent-encoding', encodingHint)
  }
}

function invalid(reason: string, hint?: string): DbError {
  return new DbError('invalid_parameter_value', `invalid broker URL: ${reason}`, { hint })
}
