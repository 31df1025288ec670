// What shells, templates and editors leave in the text of a setting, and what its writer meant.
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { ConfigError } from './config-error.js'
import { type Setting, settingNamed } from './settings.js'

export type Environment = Readonly<Record<string, string | undefined>>

/** Keys, and a command for a shell: any text may be meant. */
export const isVerbatim = ({ name }: Setting): boolean =>
  ['prefix', 'key', 'key-prefix', 'context', 'chaos'].includes(name)

/** Replaces `${NAME}` and `${NAME:-default}`; `$${` stands for `${`. The message of an error follows the name of the setting. */
export function expandVariables(text: string, environment: Environment): string {
  const orLiteral = 'if it is meant as it stands, put it in single quotes'
  if (/^(?:\$[A-Z_][A-Z\d_]*|\$\(\w+\)|\$env:\w+|%\w+%)(?:$|[\\/])/.test(text))
    throw new ConfigError(`looks like a variable: write that as \${NAME}, or ${orLiteral}`)
  return text.replace(/\$(\$?)\{([^}]*)\}/g, (match, isEscaped: string, inside: string) => {
    if (isEscaped !== '') return match.slice(1)
    const [, name, fallback] = /^([A-Za-z_]\w*)(?::-(.*))?$/s.exec(inside) ?? []
    if (name === undefined) throw new ConfigError(`has \${ without the name of a variable: ${orLiteral}`)
    const value = environment[name]?.replace(/[\r\n]+$/, '') || fallback
    if (value === undefined)
      throw new ConfigError(`names the variable ${name}, which is empty or not set; ${orLiteral}`)
    return value
  })
}

/** A shell leaves `~` alone in `--data-dir=~/data`, in quotes and in files. */
export function expandHome(path: string): string {
  // Earlier releases made a directory named `~`. Its data must not seem lost.
  return /^~(?:$|[\\/])/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}

/** The value of a setting of the type text or path. `where` names it in errors, which never show the value. */
export function normalizeText(setting: Setting, given: string, source: string, where: string): string {
  if (isVerbatim(setting)) return given
  // From `echo secret | base64`, a file of variables with CRLF, or a block of YAML.
  const text = given.replace(/^\uFEFF|[\r\n]+$/g, '')
  if (source === 'flag' && text.startsWith('--') && settingNamed.has(text.slice(2).split('=')[0]!))
    throw new ConfigError(`${where} has no value: the next flag follows it. Is a variable of the shell empty?`)
  if (source !== 'file' && /^(?:\$\{\w+\}|\$\(\w+\))(?:$|[\\/])/.test(text))
    throw new ConfigError(`${where} has the name of a variable, which nothing has replaced with its value`)
  if (setting.type !== 'path') return text
  if (/^~[a-z][\w-]*\//.test(text) && !existsSync(text))
    throw new ConfigError(`${where} begins with ~ and the name of a user: write the whole path`)
  return expandHome(text)
}
