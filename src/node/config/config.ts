/**
 * A node's configuration: a JSON file, overruled by flags, checked as a whole before anything is touched.
 *
 *   { "data": "./data", "pg": "127.0.0.1:7432", "http": "127.0.0.1:7480",
 *     "tls": { "certificate": "node.crt", "key": "node.key", "authority": "ca.crt" },
 *     "limits": { "connections": 500, "messageBytes": "64MiB" }, "memory": { "total": "4GiB" }, "log": "info",
 *     "peer": "10.0.0.1:7400", "join": ["10.0.0.2:7400"], "locality": "region=eu,zone=a", "replicas": 3,
 *     "peerTls": { "certificate": "node-1.crt", "key": "node-1.key", "authority": "ca.crt" },
 *     "tokens": [{ "name": "app", "sha256": "…", "scopes": ["read", "write"] }], "cors": ["https://app.example"] }
 *
 * Paths in the file are relative to the file's directory. Not here: what the settings do.
 */

import { dirname, resolve } from 'node:path'
import * as v from 'valibot'
import { DbError } from '../../base/index.ts'
import { formatLocality, hostRoles, type Locality, parseLocality } from '../../cluster/index.ts'
import { type Io, isDirectoryLocation, readEditedText } from '../../io/index.ts'
import { cipherNames, compactionStrategies, engineNames } from '../../storage/index.ts'
import { scopes } from '../../wire/http/access.ts'
import { type ListenAddress, parseAddress } from './address.ts'
import { coldLocation } from './at-rest.ts'
import { sizeOf, sizePattern } from './memory.ts'

/** Bytes as a number, or with a unit: "64MiB". */
const bytes = v.union(
  [v.pipe(v.number(), v.integer(), v.minValue(1)), v.pipe(v.string(), v.regex(sizePattern), v.transform(sizeOf))],
  (issue) => `invalid size ${issue.received}; expected a value such as "64MiB"`,
)

const filled = v.pipe(v.string(), v.minLength(1))
const whole = (least: number, most: number) => v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(most))
const seconds = (least: number, most: number) => v.pipe(v.number(), v.minValue(least), v.maxValue(most))

const isOrigin = (text: string): boolean =>
  text === '*' || (/^https?:\/\/[^/@?#*]+\/?$/.test(text) && URL.canParse(text))

const tlsVersion = v.optional(v.picklist(['TLSv1.2', 'TLSv1.3']))
const tlsPolicy = { minVersion: tlsVersion, maxVersion: tlsVersion, ciphers: v.optional(filled) }

const schema = v.strictObject({
  /** The data directory. One process holds it at a time. */
  data: filled,
  /** The number of [stores](../../../docs/operating/running.md#using-every-core) to run behind the PostgreSQL port, or `auto` for one per core. */
  processes: v.optional(
    v.pipe(
      v.union([v.number(), v.string()]),
      v.check((count) => /^(auto|[1-9]\d?|1\d\d|200)$/.test(`${count}`), 'must be "auto" or a number from 1 to 200'),
      v.transform((count) => (count === 'auto' ? count : Number(count))),
    ),
  ),
  /** The number of [threads](../../../docs/operating/running.md#using-every-core) that run the node's statements, or `auto` for one per core. By default a node starts threads as it needs them. */
  threads: v.optional(
    v.pipe(
      v.union([v.number(), v.string()]),
      v.check((count) => /^(auto|[1-9]|[1-5]\d|6[0-4])$/.test(`${count}`), 'must be "auto" or a number from 1 to 64'),
      v.transform((count) => (count === 'auto' ? count : Number(count))),
    ),
  ),
  /** Listen address for PostgreSQL clients. */
  pg: v.optional(v.string(), '127.0.0.1:7432'),
  /** Listen address for HTTP. */
  http: v.optional(v.string(), '127.0.0.1:7480'),
  /** Directory for the Unix domain socket `.s.PGSQL.PORT`, which only the node's user can use. */
  socket: v.optional(filled),
  /** Lowest level logged: `debug`, `info`, `warn`, `error` or `silent`. */
  log: v.optional(v.picklist(['debug', 'info', 'warn', 'error', 'silent']), 'info'),
  /** SQL file that runs once, at startup, if the database is empty. In a cluster, only the founding node runs it. */
  init: v.optional(filled),
  /** Allow connections from other hosts without TLS, and without a password until their role or a superuser has one. */
  insecure: v.optional(v.boolean(), false),
  /** Require a credential from every client, even on loopback, with `insecure`, and while no superuser has a password. */
  loopbackPasswords: v.optional(v.boolean(), false),
  /** Seconds after SIGTERM for which `/readyz` fails while clients are still served, so that a load balancer can react. */
  drainSeconds: v.optional(seconds(0, 3600), 0),
  /** Seconds that open transactions may continue after that. */
  graceSeconds: v.optional(seconds(0, 3600), 10),
  /** `certificate`, `key` and optionally `authority`, as PEM files: TLS for PostgreSQL clients. All three TLS settings take [`minVersion`, `maxVersion` and `ciphers`](../../../docs/operating/encryption.md#tls). */
  tls: v.optional(
    v.strictObject({ certificate: v.string(), key: v.string(), authority: v.optional(v.string()), ...tlsPolicy }),
  ),
  /** Listen address for other nodes, 127.0.0.1:7400 by default. This or `join` makes the node a cluster member. */
  peer: v.optional(v.string()),
  /** The address that other nodes connect to, if it differs from `peer`, which may then be a wildcard. */
  advertise: v.optional(v.string()),
  /** Seed nodes, as an array or a comma-separated string. */
  join: v.optional(v.union([v.string(), v.array(v.string())])),
  /** Location tiers from widest to narrowest: "region=eu,zone=a,host=h1", or an object. */
  locality: v.optional(v.union([v.string(), v.record(v.string(), v.string())]), ''),
  /** The node id to request when joining. */
  nodeId: v.optional(whole(1, 0xffff_ffff)),
  /** Replication factor. An even number is rounded down. */
  replicas: v.optional(whole(1, 9), 3),
  /** `storage`, `read_replica` or `gateway`. By default the [role](../../../docs/operating/pool.md#roles) follows from the node's disk and CPU. */
  role: v.optional(v.picklist(hostRoles)),
  /** The storage engine of a new data directory: `lsm` (default), `sqlite`, `rocksdb` or `lmdb`. */
  engine: v.optional(v.picklist(engineNames)),
  /** The compaction strategy: `leveled` or `size-tiered`. */
  compaction: v.optional(v.picklist(compactionStrategies), 'leveled'),
  /** A file of 32 random bytes: the master key for [encryption at rest](../../../docs/operating/encryption.md). */
  keyFile: v.optional(filled),
  /** A shell command that prints the master key, instead of `keyFile`. */
  keyCommand: v.optional(filled),
  /** The previous master key. A directory that still uses it changes to the new key at startup. */
  oldKeyFile: v.optional(filled),
  /** Allow encrypting a directory that holds plaintext data. */
  encryptExisting: v.optional(v.boolean(), false),
  /** The [cipher](../../../docs/operating/encryption.md#choose-a-cipher) of encryption at rest: `aes-256-gcm` or `chacha20-poly1305`. */
  cipher: v.optional(v.picklist(cipherNames)),
  /** `location`, and optionally `afterSeconds` and `cacheBytes`: the [cold tier](../../../docs/operating/storage-tiers.md). */
  cold: v.optional(
    v.strictObject({ location: filled, afterSeconds: v.optional(seconds(0, 1e10)), cacheBytes: v.optional(bytes) }),
  ),
  /** Partitions split when they exceed this size. By default it [grows with the data](../../../docs/operating/scaling.md#partitions), from 64 MiB. */
  splitBytes: v.optional(bytes),
  /** This node's share of the rows of quorum tables, relative to the other nodes: 0.01 to 1000. */
  capacity: v.optional(v.pipe(v.number(), v.minValue(0.01), v.maxValue(1000)), 1),
  /** Size of the hint store of quorum tables. When it is full, anti-entropy delivers further missed writes. */
  hintBytes: v.optional(bytes, 256 * 1024 * 1024),
  /** Limit on the streaming and anti-entropy traffic of quorum tables that this node initiates. */
  streamBytesPerSecond: v.optional(v.pipe(bytes, v.minValue(1)), 64 * 1024 * 1024),
  /** The [broker](brokers.md) of stream tables. Give all nodes of a cluster the same URL. */
  broker: v.optional(filled),
  /** This database's name among the peers of stream tables. Default: a random id. */
  peerName: v.optional(v.pipe(filled, v.maxLength(128))),
  /** Limit on the changes and recovery data that this peer sends to the broker. */
  publishBytesPerSecond: v.optional(v.pipe(bytes, v.minValue(1))),
  /** Size of this peer's log of stream changes. Peers that are further behind take a checkpoint. */
  publishLogBytes: v.optional(bytes, 1024 * 1024 * 1024),
  /** Seconds between the checksums that compare stream tables with other peers. */
  checksumSeconds: v.optional(seconds(1, 2_000_000), 600),
  /** Directory or `s3://bucket/prefix` for continuous archiving. */
  archive: v.optional(filled),
  /** File of 32 random bytes that encrypts the archive. */
  archiveKeyFile: v.optional(filled),
  /** Compression of the archive: `zstd` or `none`. */
  archiveCompression: v.optional(v.picklist(['zstd', 'none']), 'zstd'),
  /** The archive of a primary. The node runs as its read-only [standby](../../../docs/operating/standby.md). */
  standbyOf: v.optional(filled),
  /** The key file of that archive. */
  standbyKeyFile: v.optional(filled),
  /** URLs that receive this node's [alerts](diagnostics.md#alerts). */
  alertWebhooks: v.optional(
    v.array(
      v.pipe(
        v.string(),
        v.check((url) => /^https?:\/\//.test(url) && URL.canParse(url), 'must be an http:// or https:// URL'),
      ),
    ),
    [],
  ),
  /** Bearer tokens for [HTTP access](http.md#access). `printf %s TOKEN | sha256sum` computes the hash. */
  tokens: v.optional(
    v.array(
      v.strictObject({
        name: filled,
        sha256: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits in lower case')),
        scopes: v.pipe(v.array(v.picklist(scopes)), v.minLength(1)),
        databases: v.optional(v.pipe(v.array(filled), v.minLength(1))),
      }),
    ),
    [],
  ),
  /** Origins of web pages that may use the event databases: "https://app.example", or "*" for all. */
  cors: v.optional(v.array(filled), []),
  /** `certificate` and `key`, as PEM files: the HTTP port serves HTTPS. */
  httpTls: v.optional(v.strictObject({ certificate: filled, key: filled, ...tlsPolicy })),
  /** Host names that the HTTP port serves besides localhost and IP addresses: "db.example", or "*" for all. */
  httpHosts: v.optional(
    v.array(v.pipe(v.string(), v.regex(/^(\*|[\w.-]+)$/, 'must be a host name without a port, or "*"'))),
    [],
  ),
  /** Origins that the node may sync with: "https://hub.example:7480", or "*" for all. See [outbound sync](http.md#outbound-sync). */
  syncPeers: v.optional(
    v.array(v.pipe(v.string(), v.check(isOrigin, 'must be like "https://hub.example:7480", or "*"'))),
  ),
  /** `certificate`, `key` and `authority`, as PEM files: mutual TLS between nodes. */
  peerTls: v.optional(v.strictObject({ certificate: filled, key: filled, authority: filled, ...tlsPolicy })),
  /** Client connections, message size and login time. */
  limits: v.optional(
    v.strictObject({
      connections: v.optional(whole(1, 100_000), 500),
      messageBytes: v.optional(bytes, 64 * 1024 * 1024),
      authenticationSeconds: v.optional(seconds(1, 600), 60),
    }),
    {},
  ),
  /** `total` is the [memory budget](../../../docs/operating/running.md#memory), by default set by the container's limit, or else a third of the machine. `cache` replaces the block cache's share of it. */
  memory: v.optional(v.strictObject({ total: v.optional(bytes), cache: v.optional(bytes) }), {}),
})

type Read = 'pg' | 'http' | 'peer' | 'advertise' | 'join' | 'locality'

export interface NodeConfig extends Omit<v.InferOutput<typeof schema>, Read> {
  readonly pg: ListenAddress
  readonly http: ListenAddress
  readonly peer: ListenAddress | undefined
  readonly advertise: ListenAddress | undefined
  readonly join: readonly ListenAddress[]
  readonly locality: Locality
}

/** Checks settings and fills in defaults. Raises config_file_error naming every setting that is wrong. */
export function checkConfig(input: unknown, source: string): NodeConfig {
  const checked = v.safeParse(schema, input)
  if (!checked.success) {
    throw new DbError('config_file_error', `invalid configuration in ${source}`, {
      detail: checked.issues.map(describe).join('\n'),
      hint: checked.issues.some((issue) => v.getDotPath(issue) === 'data')
        ? 'Set the data directory with --data DIR, or "data" in the configuration file.'
        : undefined,
    })
  }
  const { pg, http, socket, peer, advertise, join, locality, ...rest } = checked.output
  return {
    ...rest,
    pg: parseAddress(pg, '--pg'),
    http: parseAddress(http, '--http'),
    socket: socket === undefined ? undefined : resolve(socket),
    peer:
      peer === undefined
        ? undefined
        : advertise === undefined
          ? reachable(peer, '--peer')
          : parseAddress(peer, '--peer'),
    advertise: advertise === undefined ? undefined : reachable(advertise, '--advertise'),
    join: seeds(join).map((seed) => parseAddress(seed, '--join')),
    locality: parseLocality(typeof locality === 'string' ? locality : formatLocality(locality)),
  }
}

function describe(issue: v.BaseIssue<unknown>): string {
  const path = v.getDotPath(issue)
  if (path === null) return issue.message
  if (issue.expected === 'never') return `${path}: unknown setting`
  return `${path}: ${issue.received === 'undefined' ? 'is missing' : issue.message}`
}

/** Others are told this address: it has to be one that they can dial. */
function reachable(text: string, option: string): ListenAddress {
  const address = parseAddress(text, option)
  if (!['0.0.0.0', '::'].includes(address.host)) return address
  throw new DbError('invalid_parameter_value', `invalid address for ${option}: "${text}"`, {
    hint: 'Give an address that other nodes can reach. Use --advertise if it differs from the listen address.',
  })
}

function seeds(given: string | readonly string[] | undefined): string[] {
  const list = typeof given === 'string' ? given.split(',') : (given ?? [])
  return list.map((seed) => seed.trim()).filter((seed) => seed !== '')
}

/** Settings of a file, with its paths made absolute. Raises undefined_file, config_file_error. */
export async function readConfigFile(io: Io, path: string): Promise<Record<string, unknown>> {
  const text = await readEditedText(io, path)
  let settings: unknown
  try {
    settings = JSON.parse(text)
  } catch (error) {
    throw new DbError('config_file_error', `${path} is not JSON: ${(error as Error).message}`)
  }
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings)) {
    throw new DbError('config_file_error', `${path} must hold an object`)
  }
  const base = dirname(resolve(path))
  const out: Record<string, unknown> = { ...settings }
  for (const name of ['data', 'socket', 'archiveKeyFile', 'standbyKeyFile', 'init', 'keyFile', 'oldKeyFile'])
    if (typeof out[name] === 'string') out[name] = resolve(base, out[name])
  for (const name of ['archive', 'standbyOf'])
    if (typeof out[name] === 'string' && isDirectoryLocation(out[name])) out[name] = resolve(base, out[name])
  const cold = out.cold as { location?: unknown } | null | undefined
  if (typeof cold?.location === 'string' && cold.location !== '')
    out.cold = { ...cold, location: coldLocation(cold.location, base) }
  for (const name of ['tls', 'peerTls', 'httpTls']) {
    const files = out[name]
    if (typeof files !== 'object' || files === null) continue
    const absolute = Object.entries(files).map(([use, file]) => [
      use,
      typeof file === 'string' && !(use in tlsPolicy) ? resolve(base, file) : file,
    ])
    out[name] = Object.fromEntries(absolute)
  }
  return out
}
