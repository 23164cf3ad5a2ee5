/**
 * The certificates of the peer port: mutual TLS, both sides under the cluster's own authority. Host names are not
 * compared: the certificate names a node, and the handshake says which node is expected.
 *
 * Not here: reading certificates (security/node-certificate.ts), making them (lattice cert).
 */
import { DbError } from '../../base/index.ts'
import type { TlsClientOptions, TlsPolicy, TlsServerOptions } from '../../io/index.ts'
import { isLoopback } from '../pg/pg-server.ts'

/** PEM texts. */
interface FixedCertificates extends TlsPolicy {
  readonly certificate: string
  readonly key: string
  /** The cluster's authority. */
  readonly authority: string
}

/** A function is called for each handshake, so that certificates can change. */
export type PeerCertificates = FixedCertificates | (() => FixedCertificates)

export interface PeerTls {
  readonly client: TlsClientOptions
  readonly server: TlsServerOptions
}

export function peerTls(certificates: PeerCertificates): PeerTls {
  const current = typeof certificates === 'function' ? certificates : () => certificates
  let server: TlsServerOptions | undefined
  return {
    get client(): TlsClientOptions {
      return { ...current(), role: 'client', serverName: 'node', verify: true, verifyName: false }
    },
    get server(): TlsServerOptions {
      const { authority, ...own } = current()
      // The network parses certificates once per options object.
      if (server?.certificate !== own.certificate || server.clientAuthority !== authority)
        server = { ...own, role: 'server', clientAuthority: authority, requireClient: true }
      return server
    },
  }
}

/** Raises config_file_error for an address beyond this host without certificates, unless `insecure`. */
export function checkPeerExposure(host: string, protectedByTls: boolean, insecure: boolean): void {
  if (protectedByTls || insecure || (host !== '' && isLoopback(host))) return
  throw new DbError('config_file_error', `refusing peer connections on ${host} without TLS`, {
    detail: 'Other hosts could reach this address and read or change all data.',
    hint: 'Give every node a certificate (see lattice cert node), or pass --insecure on a trusted network.',
  })
}
