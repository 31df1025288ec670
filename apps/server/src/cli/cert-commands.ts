import { randomBytes, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rename, rm, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { readMatchingPems } from '../config/pem-files.js'
import { createAuthority, issueCertificate, type Validity } from '../tls/certificate-authority.js'
import type { Command } from './command-context.js'
import { CliError, exitCode } from './exit-code.js'

const dayMs = 24 * 3600_000
/** Certificates are backdated by this time, so that machines with a slow clock accept them. */
const backdateMs = 3600_000
const [secretMode, publicMode] = [0o600, 0o644]

const validFor = (days: number): Validity => ({
  notBefore: new Date(Date.now() - backdateMs),
  notAfter: new Date(Date.now() + days * dayMs),
})

const dayOf = (date: Date) => date.toISOString().slice(0, 10)

export const init: Command = async ({ config, out }) => {
  const directory = config.text('cert-dir')
  const validity = validFor(config.optionalNumber('valid-days') ?? 3650)
  const { key, cert } = await createAuthority(validity)
  const files = [
    ['ca.key', key, secretMode, 'signs certificates; keep it away from the nodes'],
    ['ca.crt', cert, publicMode, `for --tls-ca-file and all clients; valid until ${dayOf(validity.notAfter)}`],
    ['cluster-secret', `${randomBytes(32).toString('hex')}\n`, secretMode, 'for --cluster-secret-file of all nodes'],
  ] as const
  const existing = files.map(([name]) => join(directory, name)).find((path) => existsSync(path))
  if (existing !== undefined)
    throw new CliError(exitCode.failed, `${existing} already exists: for a new authority, choose another --cert-dir`)
  await mkdir(directory, { recursive: true })
  for (const [name, text, mode, use] of files) {
    await writeFile(join(directory, name), text, { mode, flag: 'wx', flush: true })
    out.write(`${join(directory, name.padEnd(16))}${use}\n`)
  }
  return exitCode.ok
}

const isHostName = (text: string) => /^(\*\.)?([\w-]{1,63}\.)*[\w-]{1,63}$/.test(text) && !/^[\d.]+$/.test(text)

export const issue: Command = async ({ config, args: [name = '', ...hosts], out }) => {
  if (!/^\w[\w.-]{0,63}$/.test(name) || name.toLowerCase() === 'ca')
    throw new CliError(
      exitCode.usage,
      'the name must have at most 64 characters, only letters, digits, ".", "_" or "-", and must not be ' +
        `"ca", got "${name}"`,
    )
  const wrong = hosts.find((host) => (isIP(host) ? /^(0\.0\.0\.0|::)$|%/.test(host) : !isHostName(host)))
  if (wrong !== undefined)
    throw new CliError(
      exitCode.usage,
      `each host must be a name or an IP address that clients connect to, without a port, got "${wrong}"`,
    )
  const path = (file: string) => join(config.text('cert-dir'), file)
  if (!existsSync(path('ca.key')) || !existsSync(path('ca.crt')))
    throw new CliError(
      exitCode.failed,
      `${path('')} has no certificate authority: run "caskade cert init", or give its directory with --cert-dir`,
    )
  const { cert: caCert = '', key: caKey = '' } = readMatchingPems({ certFile: path('ca.crt'), keyFile: path('ca.key') })
  const authority = new X509Certificate(caCert)
  if (authority.publicKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
    throw new CliError(exitCode.failed, `${path('ca.key')} must be a P-256 key: create one with "caskade cert init"`)
  const requested = validFor(config.optionalNumber('valid-days') ?? 365)
  // Cap the expiry at that of the CA certificate. The node's expiry warning, which is based on its own certificate,
  // then comes before the CA expires.
  const notAfter = new Date(Math.min(requested.notAfter.getTime(), Date.parse(authority.validTo)))
  if (notAfter.getTime() < Date.now())
    throw new CliError(
      exitCode.failed,
      `${path('ca.crt')} has expired: create a new authority with "caskade cert init"`,
    )
  const { key, cert } = await issueCertificate({ cert: caCert, key: caKey }, name, hosts, { ...requested, notAfter })
  await replace(path(`${name}.key`), key, secretMode)
  await replace(path(`${name}.crt`), cert, publicMode)
  const holder = hosts.length === 0 ? 'a client' : `a node at ${hosts.join(', ')}`
  out.write(`${path(`${name}.crt`)} and ${path(`${name}.key`)}: for ${holder}, valid until ${dayOf(notAfter)}\n`)
  return exitCode.ok
}

/** Replaces a file atomically, so that a running node never reads a partly written one. */
async function replace(path: string, text: string, mode: number): Promise<void> {
  await rm(`${path}.tmp`, { force: true })
  await writeFile(`${path}.tmp`, text, { mode, flag: 'wx', flush: true })
  await rename(`${path}.tmp`, path)
}
