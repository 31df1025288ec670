import { stat } from 'node:fs/promises'
import { ConfigError } from './config-error.js'
import { Config, resolveConfig } from './resolve-config.js'
import { isHashPrefixedWord, readSecretFile } from './secret-file.js'
import { type Environment, expandHome } from './setting-text.js'
import { readTextFile } from './text-file.js'

const passwordNames = ['password', 'etcd-password', 'sentinel-password'] as const

async function readConfigFile(path: string, environment: Environment): Promise<unknown> {
  const text = readTextFile(expandHome(path), 'the config file')
  const { parseConfigFile } = await import('./config-file.js')
  return parseConfigFile(path, text, environment)
}

export async function loadConfig(
  flags: Readonly<Record<string, unknown>>,
  environment: Environment,
  path: string | undefined = environment.CASKADE_CONFIG,
): Promise<Config> {
  const file = path === undefined ? undefined : { path, content: await readConfigFile(path, environment) }
  return new Config(resolveConfig({ flags, environment, file }))
}

export type PasswordName = (typeof passwordNames)[number] | 'from-password'

/**
 * Reads the password: the first line that is not a comment. A single word on the first line is the password even if it
 * begins with `#`, because later lines may be unmarked notes.
 */
export function readPasswordFile(path: string, name = 'password'): string {
  const { secrets, comments } = readSecretFile(path, 'the password file')
  const first = [secrets[0], comments[0]].find((line) => line?.number === 1)?.text
  if (first === undefined) throw new ConfigError(`${path} has no password on its first line`)
  const password = isHashPrefixedWord(first) ? first : secrets[0]?.text
  if (password === undefined) throw new ConfigError(`${path} has only comments: add a line with the ${name}`)
  checkPassword(password, `the ${name} in ${path}`)
  return password
}

export const passwordFrom = async (config: Config, name?: PasswordName): Promise<string | undefined> =>
  givenPassword(config, name)

/** Returns the password from the setting `name`, or from the file that the setting `name` + `-file` specifies. */
export function givenPassword(config: Config, name: PasswordName = 'password'): string | undefined {
  const given = config.optionalText(name)
  const path = config.optionalText(`${name}-file`)
  if (given !== undefined && path !== undefined)
    throw new ConfigError(`both ${name} and ${name}-file are set: give only one of them`)
  if (given?.trim() === '') throw new ConfigError(`the ${name} is empty: leave it out, or give a value`)
  if (path !== undefined) return readPasswordFile(path, name)
  if (given !== undefined) checkPassword(given, `the ${name}`)
  return given
}

function checkPassword(password: string, subject: string): void {
  if (password.includes('\uFFFD'))
    throw new ConfigError(`${subject} has bytes that are not UTF-8: save it as UTF-8, or write random bytes as base64`)
  // Reject control characters, because an HTTP header cannot carry them.
  if (/(?!\t)\p{Cc}/u.test(password))
    throw new ConfigError(`${subject} must not contain a line break or another control character`)
}

/**
 * Returns warnings about passwords that are valid but look like mistakes, and about secret files that every user can
 * access.
 */
export async function passwordWarnings(
  config: Config,
  passwords: Partial<Record<(typeof passwordNames)[number], string | undefined>>,
): Promise<string[]> {
  const warnings = (await worldAccessibleSecretFiles(config)).map(
    (path) => `all users of this machine have access to ${path}: unless it is in a container, run "chmod o-rw ${path}"`,
  )
  for (const name of passwordNames) {
    const password = passwords[name] ?? ''
    if (password !== password.trim())
      warnings.push(`the ${name} begins or ends with a space, which counts as part of it`)
    else if (/^["'“‘„].*["'”’“]$/.test(password)) warnings.push(`the ${name} is in quotes, which count as part of it`)
    else if (password.startsWith('#') && config.has(`${name}-file`))
      warnings.push(
        `the ${name} begins with #, and is used as it is. ` +
          'If that line of the file is meant as a comment, put a space after the #',
      )
  }
  return warnings
}

/**
 * Returns the password, secret and key files that every user of the machine can read or write. Such permissions cause
 * only a warning, because Kubernetes, Docker and systemd set them on mounts where they cannot be changed.
 */
export async function worldAccessibleSecretFiles(config: Config): Promise<string[]> {
  if (process.platform === 'win32') return []
  const paths = [...passwordNames, ...(['cluster-secret', 'tls-key', 'encryption-key'] as const)].map((name) =>
    config.optionalText(`${name}-file`),
  )
  const open: string[] = []
  for (const path of paths) {
    // The code that reads a missing file reports it.
    const file = path === undefined ? undefined : await stat(path).catch(() => undefined)
    if (file !== undefined && (file.mode & 0o006) !== 0) open.push(path!)
  }
  return open
}
