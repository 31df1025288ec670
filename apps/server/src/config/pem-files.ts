import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { ConfigError } from './config-error.js'
import { readTextFile } from './text-file.js'

export interface PemPaths {
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
  readonly caFile?: string | undefined
}

/** The contents of the PEM files, as options for `node:tls`. */
export interface Pems {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly ca?: string | undefined
}

export const readPem = (path: string | undefined, flag: string): string | undefined =>
  path === undefined ? undefined : readTextFile(path, flag, 'PEM')

/**
 * Reads the PEM files, and checks that they can be used for TLS. `flag` is the prefix of their flags, for error
 * messages. Throws a `ConfigError` if a file is missing or invalid, or the key does not match the certificate.
 */
export function readPems(paths: PemPaths, flag = '--tls'): Pems {
  const pems = readMatchingPems(paths, flag)
  if (pems.cert !== undefined)
    orConfigError(() => createSecureContext(pems), `${paths.certFile} cannot be used for TLS`)
  return pems
}

/**
 * Reads the PEM files, and checks only that they parse and that the key matches the certificate. It therefore also
 * accepts a CA's key, which may only sign certificates, and which Bun rejects for TLS.
 */
export function readMatchingPems({ certFile, keyFile, caFile }: PemPaths, flag = '--tls'): Pems {
  if ((certFile === undefined) !== (keyFile === undefined))
    throw new ConfigError(`${flag}-cert-file and ${flag}-key-file must be given together`)
  const pems = {
    cert: readPem(certFile, `${flag}-cert-file`),
    key: readPem(keyFile, `${flag}-key-file`),
    ca: readPem(caFile, `${flag}-ca-file`),
  }
  // Require a certificate in each file. Given an empty CA file, Node would silently trust the public CAs.
  for (const [path, text] of [
    [certFile, pems.cert],
    [caFile, pems.ca],
  ])
    if (text !== undefined) orConfigError(() => new X509Certificate(text), `${path} has no certificate in PEM format`)
  if (pems.cert === undefined) return pems
  const { key } = pems
  const keyMatches = orConfigError(
    () => new X509Certificate(pems.cert!).checkPrivateKey(createPrivateKey(key!)),
    `${keyFile} has no private key in PEM format, or the key has a passphrase, which is not supported`,
  )
  if (!keyMatches) throw new ConfigError(`${keyFile} is not the key of the certificate in ${certFile}`)
  return pems
}

/** Returns one entry for each certificate in `pem`: the reason why it is not valid at `nowMs`, or `undefined`. */
function validityProblems(pem: string | undefined, nowMs: number): (string | undefined)[] {
  return (pem?.match(/-----BEGIN [A-Z\d ]*CERTIFICATE-----[^-]+-----END [^-]+-----/g) ?? []).map((text) => {
    const { validFrom, validTo } = new X509Certificate(text)
    if (nowMs < Date.parse(validFrom)) return `is not valid before ${new Date(validFrom).toISOString()}`
    return nowMs > Date.parse(validTo) ? 'has expired' : undefined
  })
}

/**
 * Validates reloaded PEM files. Throws a `ConfigError` if the certificates in `next` are expired or not yet valid, so
 * that the caller keeps using `current`.
 */
export function checkRenewal(current: Pems, next: Pems, { certFile, caFile }: PemPaths, nowMs: number): void {
  const [leafProblem, ...issuers] = next.cert === current.cert ? [] : validityProblems(next.cert, nowMs)
  if (leafProblem !== undefined) throw new ConfigError(`the certificate in ${certFile} ${leafProblem}`)
  const issuerProblem = issuers.find(Boolean)
  // A certificate chain may include an issuer that is not needed. So reject a new chain for an invalid issuer only if
  // the chain in use has no invalid certificate.
  if (issuerProblem !== undefined && !validityProblems(current.cert, nowMs).some(Boolean))
    throw new ConfigError(`a CA certificate in ${certFile} ${issuerProblem}`)
  const trusted = next.ca === current.ca ? [] : validityProblems(next.ca, nowMs)
  if (trusted.length > 0 && trusted.every(Boolean))
    throw new ConfigError(`the CA certificate in ${caFile} ${trusted[0]}`)
}

function orConfigError<T>(run: () => T, otherwise: string): T {
  try {
    return run()
  } catch (error) {
    throw new ConfigError(`${otherwise} (${(error as NodeJS.ErrnoException).code})`)
  }
}
