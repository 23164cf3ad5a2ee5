/** S3 credentials: fixed ones, or those of the AWS SDK's default provider chain, which renews them before they expire. */
import { DbError } from '../../../base/index.ts'

export interface S3Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
}

type Provider = () => Promise<S3Credentials>

/** Not a literal in the import, so that the compiler does not read the SDK's types. */
const chainPackage = '@aws-sdk/credential-provider-node'

export class CredentialSource {
  readonly #fixed: S3Credentials | undefined
  readonly #region: string
  #provider: Promise<Provider> | undefined

  constructor(fixed: S3Credentials | undefined, region: string) {
    this.#fixed = fixed
    this.#region = region
  }

  /** Throws insufficient_privilege if no provider has any. */
  async current(location: string): Promise<S3Credentials> {
    if (this.#fixed !== undefined) return this.#fixed
    const settings = { ignoreCache: true, clientConfig: { region: this.#region } }
    this.#provider ??= import(chainPackage).then(({ defaultProvider }) => defaultProvider(settings))
    try {
      return await (await this.#provider)()
    } catch (cause) {
      // A provider's message may quote the output of a credential process.
      throw new DbError('insufficient_privilege', `no AWS credentials for ${location} (${(cause as Error).name})`, {
        hint: 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or provide a profile, a web identity, or a container or instance role.',
        cause,
      })
    }
  }

  /** Drops credentials that S3 rejected: those from a file name no expiry. Returns false if they are fixed. */
  forget(): boolean {
    this.#provider = undefined
    return this.#fixed === undefined
  }
}
