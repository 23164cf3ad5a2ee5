/** The options and the result of `EventStore.serve()`. */

export interface ServeOptions {
  /** Default 127.0.0.1. An address that other hosts can reach needs `tls` and `tokens`, or `insecure`. */
  readonly host?: string
  /** Default: a free one. */
  readonly port?: number
  /** PEM texts. */
  readonly tls?: { readonly certificate: string; readonly key: string }
  /** As in a node's configuration: `sha256` is the hash of the token, in hexadecimal. */
  readonly tokens?: readonly {
    readonly name: string
    readonly sha256: string
    readonly scopes: readonly ('read' | 'write')[]
  }[]
  /** The origins of web pages that may use the port. */
  readonly cors?: readonly string[]
  readonly insecure?: boolean
}

export interface Serving extends AsyncDisposable {
  /** For `sync()`. The views are below it, at `/v/NAME`. */
  readonly url: string
  readonly port: number
  close(): Promise<void>
}
