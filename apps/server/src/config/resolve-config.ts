import { didYouMean, nearestName } from '@caskade/engine/internal'
import { ConfigError } from './config-error.js'
import { normalizeText } from './setting-text.js'
import { describeType, parseSetting, type SettingValue } from './setting-type.js'
import { type Setting, type SettingName, settingNamed, settings, variableOf } from './settings.js'

export type SettingSource = 'flag' | 'environment' | 'file' | 'default' | 'unset'

export interface ResolvedSetting {
  value: SettingValue | undefined
  source: SettingSource
  /** The flag, environment variable or file that supplied the value, or `undefined` if none did. */
  from: string | undefined
}

export type ResolvedConfig = ReadonlyMap<SettingName, ResolvedSetting>

export interface ConfigInputs {
  /** Unparsed command-line values, by setting name. */
  flags: Readonly<Record<string, unknown>>
  environment: Readonly<Record<string, string | undefined>>
  file: { path: string; content: unknown } | undefined
}

/** The settings that a config file may give as a list. */
const lists: readonly SettingName[] = ['join', 'etcd']

function fileMembers(file: ConfigInputs['file']): Record<string, unknown> {
  if (file === undefined || file.content === null || file.content === undefined) return {}
  if (typeof file.content !== 'object' || Array.isArray(file.content))
    throw new ConfigError(`${file.path}: a config file must contain named settings, such as "http-port: 7380"`)
  for (const name of Object.keys(file.content))
    if (!settingNamed.has(name))
      throw new ConfigError(`${file.path}: there is no setting "${name}"${didYouMean(name, settingNamed.keys())}`)
  return file.content as Record<string, unknown>
}

/**
 * Removes the `NAME_PORT=tcp://ADDRESS:PORT` variables that Kubernetes and Docker links set for each service, which
 * could be mistaken for settings.
 */
const withoutServices = (environment: ConfigInputs['environment']): ConfigInputs['environment'] =>
  Object.fromEntries(
    Object.entries(environment).filter(
      ([name, value = '']) => !(name.endsWith('_PORT') && /^(?:tcp|udp|sctp):\/\//.test(value)),
    ),
  )

/**
 * Rejects environment variables that look like misspelt settings. Other `CASKADE_*` variables are ignored, since they
 * may belong to another program.
 */
function checkVariables(environment: ConfigInputs['environment']): void {
  const known = settings.map(({ name }) => name)
  const knownVariables = new Set(['CASKADE_CONFIG', ...known.map(variableOf)])
  for (const variable of Object.keys(environment)) {
    if (!variable.startsWith('CASKADE_') || knownVariables.has(variable)) continue
    const nearest = nearestName(variable.slice('CASKADE_'.length).replaceAll('_', '-'), known, 2)
    if (nearest !== undefined)
      throw new ConfigError(`there is no setting for ${variable}. Did you mean ${variableOf(nearest)}?`)
  }
}

const rangeText = (min: number | undefined, max: number | undefined): string =>
  max === undefined ? `at least ${min}` : min === undefined ? `at most ${max}` : `from ${min} to ${max}`

/**
 * Resolves and validates every setting. The order of precedence is flag, environment variable, config file, default.
 */
export function resolveConfig(inputs: ConfigInputs): ResolvedConfig {
  const { flags } = inputs
  const environment = withoutServices(inputs.environment)
  const file = fileMembers(inputs.file)
  checkVariables(environment)
  const resolved = new Map<SettingName, ResolvedSetting>()
  for (const setting of settings) {
    const { name, type } = setting
    const variable = variableOf(name)
    const given: [SettingSource, string, unknown][] = [
      ['flag', `--${name}`, flags[name]],
      ['environment', variable, environment[variable]],
      ['file', inputs.file?.path ?? '', file[name] ?? undefined],
    ]
    const first = given.find(([, , value]) => value !== undefined)
    if (first === undefined) {
      const value = 'default' in setting ? setting.default : undefined
      resolved.set(name, { value, source: value === undefined ? 'unset' : 'default', from: undefined })
      continue
    }
    const [source, from, input] = first
    const isList = Array.isArray(input) && lists.includes(name) && input.every((each) => typeof each === 'string')
    const parsed = parseSetting(type, isList ? input.join(',') : input)
    const where = source === 'file' ? `${from}: ${name}` : from
    const isText = typeof parsed === 'string' && (type === 'text' || type === 'path')
    const value = isText ? normalizeText(setting, parsed, source, where) : parsed
    const { min, max } = setting as Setting
    if (value === undefined) {
      const shown = 'secret' in setting ? '(hidden)' : JSON.stringify(input)
      throw new ConfigError(`${where} must be ${describeType(type, min)}, got ${shown}`)
    }
    if (typeof value === 'number' && (value < (min ?? value) || value > (max ?? value)))
      throw new ConfigError(`${where} must be ${rangeText(min, max)}, got ${value}`)
    resolved.set(name, { value, source, from })
  }
  return resolved
}

/**
 * Typed access to the resolved settings of one command, as returned by `loadConfig`. `text` and `number` throw a
 * `ConfigError` if the setting is unset.
 */
export class Config {
  readonly resolved: ResolvedConfig

  constructor(resolved: ResolvedConfig) {
    this.resolved = resolved
  }

  #value(name: SettingName): SettingValue | undefined {
    return this.resolved.get(name)?.value
  }

  has(name: SettingName): boolean {
    return this.#value(name) !== undefined
  }

  /** Whether a flag, a variable or the config file has set the value, as opposed to a default. */
  isGiven(name: SettingName): boolean {
    return this.resolved.get(name)?.from !== undefined
  }

  text(name: SettingName): string {
    const value = this.#value(name)
    if (typeof value !== 'string') throw new ConfigError(`${name} is not set`)
    return value
  }

  number(name: SettingName): number {
    const value = this.#value(name)
    if (typeof value !== 'number') throw new ConfigError(`${name} is not set`)
    return value
  }

  boolean(name: SettingName): boolean {
    return this.#value(name) === true
  }

  optionalText(name: SettingName): string | undefined {
    return this.has(name) ? this.text(name) : undefined
  }

  optionalNumber(name: SettingName): number | undefined {
    return this.has(name) ? this.number(name) : undefined
  }
}
