import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { ConfigError } from './config-error.js'
import { readTextFile } from './text-file.js'

export interface PemPaths {
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
  readonly caFile?: string | undefined
}

/** The texts of the files, as `node:tls` takes them. */
export interface Pems {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly ca?: string | undefined
}

export const readPem = (path: string | undefined, flag: string): string | undefined =>
  path === undefined ? undefined : readTextFile(path, flag, 'PEM')

/**
 * `flag`: how the flags of the files begin.
 * @throws ConfigError if a file is missing, or the files are of no use together
 */
export function readPems(paths: PemPaths, flag = '--tls'): Pems {
  const pems = readMatchingPems(paths, flag)
  if (pems.cert !== undefined)
    orConfigError(() => createSecureContext(pems), `${paths.certFile} cannot be used for TLS`)
  return pems
}

/** Also for an authority, whose key may only sign certificates: Bun refuses such a key for TLS. */
export function readMatchingPems({ certFile, keyFile, caFile }: PemPaths, flag = '--tls'): Pems {
  if ((certFile === undefined) !== (keyFile === undefined))
    throw new ConfigError(`give both ${flag}-cert-file and ${flag}-key-file, or none of them`)
  const pems = {
    cert: readPem(certFile, `${flag}-cert-file`),
    key: readPem(keyFile, `${flag}-key-file`),
    ca: readPem(caFile, `${flag}-ca-file`),
  }
  // For an empty text, Node would trust the public authorities.
  for (const [path, text] of [
    [certFile, pems.cert],
    [caFile, pems.ca],
  ])
    if (text !== undefined) orConfigError(() => new X509Certificate(text), `${path} has no certificate in PEM format`)
  if (pems.cert === undefined) return pems
  const { key } = pems
  const keyMatches = orConfigError(
    () => new X509Certificate(pems.cert!).checkPrivateKey(createPrivateKey(key!)),
    `${keyFile} has no private key in PEM format, or one with a passphrase`,
  )
  if (!keyMatches) throw new ConfigError(`${keyFile} is not the key of the certificate in ${certFile}`)
  return pems
}

/** For each certificate of the text: why it is not valid now, or `undefined`. */
function timeProblems(pem: string | undefined, nowMs: number): (string | undefined)[] {
  return (pem?.match(/-----BEGIN [A-Z\d ]*CERTIFICATE-----[^-]+-----END [^-]+-----/g) ?? []).map((text) => {
    const { validFrom, validTo } = new X509Certificate(text)
    if (nowMs < Date.parse(validFrom)) return `is not valid yet, but from ${new Date(validFrom).toISOString()}`
    return nowMs > Date.parse(validTo) ? 'has expired' : undefined
  })
}

/** @throws ConfigError if the times of `next` would make connections fail now, so that `current` should stay */
export function checkRenewal(current: Pems, next: Pems, { certFile, caFile }: PemPaths, nowMs: number): void {
  const [leafProblem, ...issuers] = next.cert === current.cert ? [] : timeProblems(next.cert, nowMs)
  if (leafProblem !== undefined) throw new ConfigError(`the certificate in ${certFile} ${leafProblem}`)
  const issuerProblem = issuers.find(Boolean)
  // A chain may have a certificate that nobody needs. That must not keep one in use that is no better.
  if (issuerProblem !== undefined && !timeProblems(current.cert, nowMs).some(Boolean))
    throw new ConfigError(`an authority in ${certFile} ${issuerProblem}`)
  const trusted = next.ca === current.ca ? [] : timeProblems(next.ca, nowMs)
  if (trusted.length > 0 && trusted.every(Boolean)) throw new ConfigError(`the authority in ${caFile} ${trusted[0]}`)
}

function orConfigError<T>(run: () => T, otherwise: string): T {
  try {
    return run()
  } catch (error) {
    throw new ConfigError(`${otherwise} (${(error as NodeJS.ErrnoException).code})`)
  }
}
