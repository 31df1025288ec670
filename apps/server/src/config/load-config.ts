import { readFile, stat } from 'node:fs/promises'
import { ConfigError } from './config-error.js'
import { Config, resolveConfig } from './resolve-config.js'

const reason = (error: unknown) => (error instanceof Error ? error.message : String(error))

/** Reads YAML, which includes JSON. */
async function readConfigFile(path: string): Promise<unknown> {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    throw new ConfigError(`cannot read the config file: ${reason(error)}`)
  }
  const { parse } = await import('yaml')
  try {
    return parse(text, { uniqueKeys: true, maxAliasCount: 0 }) as unknown
  } catch (error) {
    throw new ConfigError(`${path} is neither YAML nor JSON: ${reason(error)}`)
  }
}

/** The first line of the file, which only its owner may have access to. */
async function readPasswordFile(path: string): Promise<string> {
  let text: string
  try {
    const { mode } = await stat(path)
    if (process.platform !== 'win32' && (mode & 0o077) !== 0)
      throw new ConfigError(
        `${path} can be read by others (mode 0${(mode & 0o777).toString(8)}): run "chmod 600 ${path}"`,
      )
    text = await readFile(path, 'utf8')
  } catch (error) {
    if (error instanceof ConfigError) throw error
    throw new ConfigError(`cannot read the password file: ${reason(error)}`)
  }
  const [password = ''] = text.split(/\r?\n/)
  if (password === '') throw new ConfigError(`${path} has no password on its first line`)
  return password
}

export async function loadConfig(
  flags: Readonly<Record<string, unknown>>,
  environment: Readonly<Record<string, string | undefined>>,
  configPath: string | undefined = environment.CASKADE_CONFIG,
): Promise<Config> {
  const file = configPath === undefined ? undefined : { path: configPath, content: await readConfigFile(configPath) }
  return new Config(resolveConfig({ flags, environment, file }))
}

/** From the setting itself, or from the one with `-file` after its name. */
export async function passwordFrom(
  config: Config,
  name: 'password' | 'etcd-password' = 'password',
): Promise<string | undefined> {
  const password = config.optionalText(name)
  const path = config.optionalText(`${name}-file`)
  if (password !== undefined && path !== undefined)
    throw new ConfigError(`both ${name} and ${name}-file are set: give one of them`)
  if (password === '') throw new ConfigError(`the ${name} is empty: leave it out, or give one`)
  return path === undefined ? password : readPasswordFile(path)
}
