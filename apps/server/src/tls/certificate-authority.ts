// `@peculiar/x509` requires this polyfill to be loaded first.
import 'reflect-metadata'
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from 'node:crypto'
import { isIP } from 'node:net'
import * as x509 from '@peculiar/x509'

/** A private key and its certificate, both in PEM format. */
export interface KeyAndCertificate {
  readonly key: string
  readonly cert: string
}

export interface Validity {
  readonly notBefore: Date
  readonly notAfter: Date
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
const { subtle } = webcrypto

const newKeys = () => subtle.generateKey(algorithm, true, ['sign', 'verify'])

const pemsOf = (privateKey: webcrypto.CryptoKey, certificate: x509.X509Certificate): KeyAndCertificate => ({
  key: KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }).toString(),
  cert: `${certificate.toString('pem')}\n`,
})

/**
 * Creates a self-signed CA. Its name has a random suffix, so that an old and a new CA can be trusted together during a
 * rotation.
 */
export async function createAuthority(validity: Validity): Promise<KeyAndCertificate> {
  const keys = await newKeys()
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [`Caskade authority ${randomBytes(4).toString('hex')}`] }],
    keys,
    signingAlgorithm: algorithm,
    ...validity,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  })
  return pemsOf(keys.privateKey, certificate)
}

/**
 * Issues a certificate for a node with the given host names and IP addresses. If `hosts` is empty, the certificate is
 * valid only for client authentication.
 */
export async function issueCertificate(
  authority: KeyAndCertificate,
  name: string,
  hosts: readonly string[],
  validity: Validity,
): Promise<KeyAndCertificate> {
  const issuer = new x509.X509Certificate(authority.cert)
  const issuerKey = createPrivateKey(authority.key).export({ type: 'pkcs8', format: 'der' })
  const keys = await newKeys()
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage
  const names = hosts.map((value) => ({ type: isIP(value) ? ('ip' as const) : ('dns' as const), value }))
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await subtle.importKey('pkcs8', issuerKey, algorithm, false, ['sign']),
    signingAlgorithm: algorithm,
    ...validity,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(hosts.length > 0 ? [serverAuth, clientAuth] : [clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      ...(hosts.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  })
  return pemsOf(keys.privateKey, certificate)
}
