// Cleans up text settings: expands variables and `~`, and detects what shells, templates and editors leave behind by
// mistake.
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { ConfigError } from './config-error.js'
import { type Setting, settingNamed } from './settings.js'

export type Environment = Readonly<Record<string, string | undefined>>

/**
 * Whether a setting's value is used without cleanup or variable expansion. This applies to record keys, causal contexts
 * and the `chaos` shell command, which may contain any text.
 */
export const isVerbatim = ({ name }: Setting): boolean =>
  ['prefix', 'key', 'key-prefix', 'context', 'chaos'].includes(name)

/**
 * Expands `${NAME}` and `${NAME:-default}`, and turns `$${` into a literal `${`. The caller prefixes error messages
 * with the setting's name.
 */
export function expandVariables(text: string, environment: Environment): string {
  const orLiteral = 'if it is meant literally, put it in single quotes'
  if (/^(?:\$[A-Z_][A-Z\d_]*|\$\(\w+\)|\$env:\w+|%\w+%)(?:$|[\\/])/.test(text))
    throw new ConfigError(`looks like an environment variable: write it as \${NAME}, or ${orLiteral}`)
  return text.replace(/\$(\$?)\{([^}]*)\}/g, (match, isEscaped: string, inside: string) => {
    if (isEscaped !== '') return match.slice(1)
    const [, name, fallback] = /^([A-Za-z_]\w*)(?::-(.*))?$/s.exec(inside) ?? []
    if (name === undefined)
      throw new ConfigError(`contains "\${" that is not followed by a variable name: ${orLiteral}`)
    const value = environment[name]?.replace(/[\r\n]+$/, '') || fallback
    if (value === undefined)
      throw new ConfigError(`names the variable ${name}, which is empty or not set; ${orLiteral}`)
    return value
  })
}

/**
 * Expands a leading `~` to the home directory. A shell does not do that in `--data-dir=~/data`, in quotes or in files.
 */
export function expandHome(path: string): string {
  // Keep the literal path if it exists. Earlier releases did not expand `~` and so created a directory of that name,
  // whose data would otherwise appear lost.
  return /^~(?:$|[\\/])/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}

/**
 * Cleans up and checks the value of a text or path setting. `where` names the setting in error messages, which never
 * show the value.
 */
export function normalizeText(setting: Setting, given: string, source: string, where: string): string {
  if (isVerbatim(setting)) return given
  // Strip a byte order mark, and the trailing line breaks left by `echo secret | base64`, CRLF environment files and
  // YAML blocks.
  const text = given.replace(/^\uFEFF|[\r\n]+$/g, '')
  if (source === 'flag' && text.startsWith('--') && settingNamed.has(text.slice(2).split('=')[0]!))
    throw new ConfigError(`${where} has no value, because another flag follows directly. Is a shell variable empty?`)
  if (source !== 'file' && /^(?:\$\{\w+\}|\$\(\w+\))(?:$|[\\/])/.test(text))
    throw new ConfigError(`${where} contains the name of a variable that was not expanded: give the value itself`)
  if (setting.name === 'encryption-key-command' && /^\s*[\da-f]{64}\s*$/i.test(text))
    throw new ConfigError(`${where} must be a command that prints the key, not the key itself`)
  if (setting.type !== 'path') return text
  if (text.includes('-----BEGIN ')) throw new ConfigError(`${where} must be the path of a PEM file, not its content`)
  if (/^~[a-z][\w-]*\//.test(text) && !existsSync(text))
    throw new ConfigError(`${where} begins with ~ and a user name, which is not expanded: write the full path`)
  return expandHome(text)
}
