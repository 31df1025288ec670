import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { testCertificates } from '../testing/test-certificates.js'
import { temporaryDirectory } from '../testing/test-node.js'
import { clusterSecretFrom, commentWarnings } from './cluster-secret.js'
import { encryptionFrom } from './encryption-config.js'
import { loadConfig, passwordFrom, passwordWarnings } from './load-config.js'
import { readPems } from './pem-files.js'
import type { Config } from './resolve-config.js'

const [secret, other] = ['a1'.repeat(32), 'b2'.repeat(32)]
const comment = 'This file is managed by a tool. Do not edit.'
const asWindowsText = (text: string): string => `\uFEFF${text.replaceAll('\n', '\r\n')}`
const savings: readonly ((text: string) => string | Buffer)[] = [
  (text) => text,
  (text) => text.replaceAll('\n', '\r'),
  asWindowsText,
  (text) => text.replace(/.*\n/g, asWindowsText),
  (text) => Buffer.from(asWindowsText(text), 'utf16le'),
  (text) => Buffer.from(asWindowsText(text), 'utf16le').swap16(),
]

async function configWith(setting: string, content: string | Buffer): Promise<Config> {
  const path = join(await temporaryDirectory(), 'secret')
  writeFileSync(path, content, { mode: 0o600 })
  return loadConfig({ [setting]: path }, {})
}

describe.each<[string, (config: Config) => Promise<unknown>]>([
  ['cluster-secret-file', async (config) => (await clusterSecretFrom(config))!.secrets.join()],
  ['encryption-key-file', async (config) => (await encryptionFrom(config))!.keys.join()],
  ['password-file', (config) => passwordFrom(config)],
  ['etcd-password-file', (config) => passwordFrom(config, 'etcd-password')],
  ['from-password-file', (config) => passwordFrom(config, 'from-password')],
])('%s', (setting, read) => {
  test.each([
    `# ${comment}\n${secret}\n`,
    `#${comment}\n\n  ${secret} \n#${other}`,
    `${'#'.repeat(40)}\n  # short\n#\n${secret}`,
    `; ${comment}\n${secret}\n// ${comment}\n`,
  ])('has one secret in %j, however it is saved', async (text) => {
    for (const save of savings) expect(await read(await configWith(setting, save(text)))).toBe(secret)
  })

  test('is refused if it has only a comment', async () => {
    await expect(read(await configWith(setting, `# ${comment}\n\n`))).rejects.toThrow(/only comments|has no key/)
  })
})

test.each([
  ['#s3cret\n', '#s3cret'],
  ['#1 of all', '#1 of all'],
  ['#s3cret\nuser: ada\n', '#s3cret'],
  [`# ${comment}\n#s3cret`, '#s3cret'],
  ['a #b', 'a #b'],
])('a password may have a #: %j', async (text, password) => {
  const config = await configWith('password-file', text)
  expect(await passwordFrom(config)).toBe(password)
  const warnings = await passwordWarnings(config, { password, 'etcd-password': undefined })
  expect(warnings).toHaveLength(password.startsWith('#') ? 1 : 0)
})

test.each([
  [`#${comment}\n#${secret}`, [`#${secret}`], 'begins with #'],
  [`${comment}\n${secret}`, [comment, secret], 'contains a space'],
])('a cluster secret that may be meant otherwise gets a warning: %j', async (text, secrets, warning) => {
  const clusterSecret = await clusterSecretFrom(await configWith('cluster-secret-file', text))
  expect(clusterSecret!.secrets).toEqual(secrets)
  expect(commentWarnings({ clusterSecret })).toEqual([expect.stringContaining(warning)])
})

test('certificates and their keys are read however they are saved', async () => {
  const { files } = await testCertificates()
  const pems = readPems(files)
  const texts = Object.values(files).map((path) => [path, readFileSync(path, 'utf8')] as const)
  for (const save of savings) {
    for (const [path, text] of texts) writeFileSync(path, save(text))
    expect(readPems(files)).toEqual(pems)
  }
})
