/** The TLS settings of a node's ports: reads and checks their files, and reloads them while the node runs. */
import { asDbError, DbError } from '../../base/index.ts'
import {
  type Io,
  type Observation,
  PeriodicTask,
  readText,
  type TlsPolicy,
  type TlsServerOptions,
} from '../../io/index.ts'
import {
  type Certificate,
  certificatesIn,
  checkAuthority,
  checkKeyPair,
  isIssuedBy,
  readNodeCertificate,
} from '../../security/index.ts'

export interface TlsFiles extends TlsPolicy {
  readonly certificate: string
  readonly key: string
  readonly authority?: string
}

type Setting = 'tls' | 'httpTls' | 'peerTls'

const pollMs = 5_000
/** Deadline: a certificate is reported for this long before its end, or for the last third of a short life. */
const noticeMs = 30 * 86_400_000

export class PortCertificates {
  current: TlsServerOptions
  /** Called after `current` has changed. */
  onChange: (tls: TlsServerOptions) => void = () => {}
  readonly #io: Io
  readonly #setting: Setting
  readonly #files: TlsFiles
  /** The last rejection, so that polling logs it once. */
  #problem: string | undefined
  #turn: Promise<void> = Promise.resolve()
  readonly #polling: PeriodicTask

  private constructor(io: Io, setting: Setting, files: TlsFiles, first: TlsServerOptions) {
    this.#io = io
    this.#setting = setting
    this.#files = files
    this.current = first
    io.problems.watch(() => this.#observe())
    this.#polling = new PeriodicTask(io, `reload of ${setting} certificates`, pollMs, () => this.#refresh()).start()
  }

  /** Throws config_file_error or undefined_file. */
  static async open(io: Io, setting: Setting, files: TlsFiles): Promise<PortCertificates> {
    const tls = await read(io, files)
    await check(io, setting, files, tls)
    return new PortCertificates(io, setting, files, tls)
  }

  /** Adopts changed files for new connections. Logs the cause and keeps the current ones if they are unusable. */
  reload(): Promise<void> {
    this.#problem = undefined
    return this.#refresh()
  }

  stop(): void {
    void this.#polling.stop()
  }

  *#observe(): Iterable<Observation> {
    const { certificate, clientAuthority } = this.current
    const hint = 'Replace the file. The node adopts it without a restart.'
    const found = (file: string, cause: string): Observation => [
      'certificate',
      file,
      new DbError('config_file_error', cause, { hint }),
    ]
    const isDue = ({ validFromDate: from, validToDate: to }: Certificate): boolean =>
      to.getTime() - this.#io.clock.wallMicros() / 1000 < Math.min(noticeMs, (to.getTime() - from.getTime()) / 3)
    const ends = ({ validToDate }: Certificate): string => `it is valid only until ${validToDate.toISOString()}`
    if (this.#problem !== undefined)
      yield found(this.#files.certificate, `its replacement was rejected: ${this.#problem}`)
    const ending = certificatesIn(certificate).find(isDue)
    if (ending !== undefined) yield found(this.#files.certificate, ends(ending))
    // A former authority may stay in the file beside its successor.
    const authorities = certificatesIn(clientAuthority ?? '')
    if (authorities.length > 0 && authorities.every(isDue)) yield found(this.#files.authority!, ends(authorities[0]))
  }

  #refresh(): Promise<void> {
    this.#turn = this.#turn
      .then(() => this.#adopt())
      .catch((error: unknown) => {
        const { message } = asDbError(error)
        if (message !== this.#problem)
          this.#io.log.warn('certificate-rejected', { setting: this.#setting, reason: message })
        this.#problem = message
      })
    return this.#turn
  }

  async #adopt(): Promise<void> {
    const tls = await read(this.#io, this.#files)
    if (JSON.stringify(tls) === JSON.stringify(this.current)) return void (this.#problem = undefined)
    const parsed = await check(this.#io, this.#setting, this.#files, tls)
    const now = this.#io.clock.wallMicros() / 1000
    const rejected = (why: string) => new DbError('config_file_error', `${this.#files.certificate} ${why}`)
    if (now < parsed.validFromDate.getTime() || now > parsed.validToDate.getTime())
      throw rejected(`is valid only from ${parsed.validFrom} to ${parsed.validTo}`)
    if (this.#setting === 'peerTls') {
      const { nodeId } = readNodeCertificate(parsed.raw)
      const before = readNodeCertificate(checkKeyPair(this.current, this.#setting).raw).nodeId
      if (nodeId !== undefined && before !== undefined && nodeId !== before) throw rejected(`is for node ${nodeId}`)
      if (!isIssuedBy(tls.certificate, tls.clientAuthority!))
        throw rejected(`is not signed by ${this.#files.authority}`)
    }
    this.onChange(tls)
    this.current = tls
    this.#problem = undefined
    this.#io.log.info('certificate-reloaded', { setting: this.#setting, validTo: parsed.validTo })
  }
}

async function read(io: Io, { certificate, key, authority, ...policy }: TlsFiles): Promise<TlsServerOptions> {
  return {
    ...policy,
    role: 'server',
    certificate: await readText(io, certificate),
    key: await readText(io, key),
    clientAuthority: authority === undefined ? undefined : await readText(io, authority),
  }
}

async function check(io: Io, setting: Setting, files: TlsFiles, tls: TlsServerOptions) {
  const parsed = checkKeyPair(tls, `${setting} (${files.certificate}, ${files.key})`)
  if (tls.clientAuthority !== undefined) checkAuthority(tls.clientAuthority, `${setting} (${files.authority})`)
  await io.network.checkTls?.(tls, setting)
  return parsed
}
