import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createSecureContext } from 'node:tls'
import { ConfigError } from './config-error.js'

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

function read(path: string | undefined, flag: string): string | undefined {
  try {
    return path === undefined ? undefined : readFileSync(path, 'utf8')
  } catch (error) {
    throw new ConfigError(`cannot read ${flag}: ${(error as Error).message}`)
  }
}

/**
 * `flag`: how the flags of the files begin.
 * @throws ConfigError if a file is missing, or the files are of no use together
 */
export function readPems({ certFile, keyFile, caFile }: PemPaths, flag = '--tls'): Pems {
  if ((certFile === undefined) !== (keyFile === undefined))
    throw new ConfigError(`give both ${flag}-cert-file and ${flag}-key-file, or none of them`)
  const pems = {
    cert: read(certFile, `${flag}-cert-file`),
    key: read(keyFile, `${flag}-key-file`),
    ca: read(caFile, `${flag}-ca-file`),
  }
  // For an empty text, Node would trust the public authorities.
  for (const [path, text] of [
    [certFile, pems.cert],
    [caFile, pems.ca],
  ])
    if (text !== undefined) expectOf(() => new X509Certificate(text), `${path} has no certificate in PEM format`)
  if (pems.cert === undefined) return pems
  const { key } = pems
  const isOwn = expectOf(
    () => new X509Certificate(pems.cert!).checkPrivateKey(createPrivateKey(key!)),
    `${keyFile} has no private key in PEM format, or one with a passphrase`,
  )
  if (!isOwn) throw new ConfigError(`${keyFile} is not the key of the certificate in ${certFile}`)
  expectOf(() => createSecureContext(pems), `${certFile} cannot be used for TLS`)
  return pems
}

function expectOf<T>(run: () => T, otherwise: string): T {
  try {
    return run()
  } catch (error) {
    throw new ConfigError(`${otherwise} (${(error as NodeJS.ErrnoException).code})`)
  }
}
