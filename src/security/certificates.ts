/**
 * X.509 certificates (RFC 5280) for a deployment: a certificate authority (CA), and node and client certificates under it.
 * New keys are P-256. An existing CA may have an RSA, ECDSA or Ed25519 key.
 *
 * Not here: files (cli/), TLS itself (io/node/tls.ts).
 */
import { createPrivateKey, KeyObject, webcrypto, X509Certificate } from 'node:crypto'
import { DbError } from '../base/index.ts'
import type { Clock, Random } from '../io/index.ts'
import { dateOfMillis } from '../io/node/date.ts'

/** A certificate and its private key, as PEM texts. */
export interface Credentials {
  readonly certificate: string
  readonly key: string
}

export interface CertificateRequest {
  /** The common name: of a node, or the user for a client. */
  readonly name: string
  readonly kind: 'node' | 'client'
  /** Host names and IPv4 or IPv6 addresses that a node answers to. */
  readonly hosts: readonly string[]
  readonly days: number
}

interface Ports {
  readonly clock: Clock
  readonly random: Random
}

const keyAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
/** Certificates are backdated by this much, for peers with slow clocks. */
const backdateMs = 3_600_000

/** Loaded on demand: a running node never issues certificates. */
async function loadX509(): Promise<typeof import('@peculiar/x509')> {
  await import('reflect-metadata')
  return import('@peculiar/x509')
}

/** Creates a self-signed CA. */
export async function issueAuthority(name: string, days: number, ports: Ports): Promise<Credentials> {
  const x509 = await loadX509()
  const keys = await webcrypto.subtle.generateKey(keyAlgorithm, true, ['sign', 'verify'])
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...serialAndValidity(days, ports),
    name: new x509.Name([{ CN: [{ utf8String: name }] }]),
    keys,
    signingAlgorithm: keyAlgorithm,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  })
  return credentials(certificate.toString('pem'), keys.privateKey)
}

/** Issues a certificate under a CA. Raises config_file_error if the CA cannot sign. */
export async function issueCertificate(
  request: CertificateRequest,
  authority: Credentials,
  ports: Ports,
): Promise<Credentials> {
  const parsed = checkKeyPair(authority, 'the certificate authority')
  if (!parsed.ca) {
    throw new DbError('config_file_error', 'the certificate of the authority is not a CA certificate', {
      hint: 'It needs basicConstraints CA:TRUE. "lattice cert authority" creates one.',
    })
  }
  const x509 = await loadX509()
  const issuer = new x509.X509Certificate(parsed.raw)
  const keys = await webcrypto.subtle.generateKey(keyAlgorithm, true, ['sign', 'verify'])
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
  // Verifiers match this identifier against the CA's own, however that was computed.
  const issuerKeyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId
  const hosts = request.hosts.map((value) => ({ type: /^[\d.]+$|:/.test(value) ? x509.IP : x509.DNS, value }) as const)
  const issuerKey = createPrivateKey(authority.key)
  const signingAlgorithm = signingAlgorithmOf(issuerKey)
  const pkcs8 = issuerKey.export({ type: 'pkcs8', format: 'der' })
  const certificate = await x509.X509CertificateGenerator.create({
    ...serialAndValidity(request.days, ports),
    subject: new x509.Name([{ CN: [{ utf8String: request.name }] }]),
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, signingAlgorithm, false, ['sign']),
    signingAlgorithm,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(request.kind === 'node' ? [serverAuth, clientAuth] : [clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(issuerKeyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerKeyId)]),
      ...(hosts.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(hosts)]),
    ],
  })
  return credentials(certificate.toString('pem'), keys.privateKey)
}

/** Returns the parsed certificate. Raises config_file_error, naming `owner`, unless the key belongs to it. */
export function checkKeyPair({ certificate, key }: Credentials, owner: string): X509Certificate {
  const parsed = parsePem(`the certificate of ${owner}`, () => new X509Certificate(certificate))
  if (parsed.checkPrivateKey(parsePem(`the key of ${owner}`, () => createPrivateKey({ key, passphrase: '' }))))
    return parsed
  throw new DbError('config_file_error', `the key of ${owner} does not match its certificate`, {
    hint: 'Use the key that was created with the certificate. In a chain, that certificate comes first.',
  })
}

/** Raises config_file_error, naming `owner`, unless the text contains a certificate. */
export function checkAuthority(certificate: string, owner: string): void {
  parsePem(`the authority of ${owner}`, () => new X509Certificate(certificate))
}

/** Whether one of the authorities signed a certificate of the chain. Both are PEM texts. */
export function isIssuedBy(chain: string, authorities: string): boolean {
  return certificatesIn(authorities).some(({ publicKey }) => certificatesIn(chain).some((one) => one.verify(publicKey)))
}

export type Certificate = X509Certificate

export function certificatesIn(pem: string): Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  return blocks.map((block) => new X509Certificate(block))
}

function parsePem<T>(subject: string, parse: () => T): T {
  try {
    return parse()
  } catch (cause) {
    throw new DbError('config_file_error', `${subject} cannot be read`, { hint: 'Use an unencrypted PEM file.', cause })
  }
}

function signingAlgorithmOf(key: KeyObject): { name: string; hash?: string; namedCurve?: string } {
  switch (key.asymmetricKeyType) {
    case 'rsa':
      return { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
    case 'ec':
      return { ...keyAlgorithm, namedCurve: key.export({ format: 'jwk' }).crv }
    case 'ed25519':
      return { name: 'Ed25519' }
    default:
      throw new DbError('config_file_error', `cannot sign with a key of type ${key.asymmetricKeyType}`, {
        hint: 'Use an authority with an RSA, ECDSA or Ed25519 key.',
      })
  }
}

function serialAndValidity(days: number, ports: Ports): { serialNumber: string; notBefore: Date; notAfter: Date } {
  const nowMs = Math.floor(ports.clock.wallMicros() / 1_000_000) * 1000
  return {
    serialNumber: `40${Buffer.from(ports.random.bytes(15)).toString('hex')}`,
    notBefore: dateOfMillis(nowMs - backdateMs),
    notAfter: dateOfMillis(nowMs + days * 86_400_000),
  }
}

function credentials(certificate: string, key: webcrypto.CryptoKey): Credentials {
  return {
    certificate: `${certificate}\n`,
    key: KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}
