import { existsSync } from 'node:fs'
import { ConfigError } from './config-error.js'
import { readTextFile } from './text-file.js'

/* Parses the syntax shared by password, cluster secret and key files. See docs/reference/protection.md#secret-files. */

interface Line {
  /** Line number, starting at 1. */
  readonly number: number
  /** The line without surrounding whitespace. In cmd.exe, `echo secret > file` writes a trailing space. */
  readonly text: string
}

/** The non-empty lines of a secret file, divided into secrets and comments. */
export interface SecretLines {
  readonly secrets: readonly Line[]
  readonly comments: readonly Line[]
}

/** Whether a line is unambiguously a comment: a comment marker followed by whitespace, or a divider such as `#####`. */
const isSurelyComment = (text: string): boolean => /^(?:#+|;+|\/\/+|--)\s|^#[#=*_-]*$/.test(text)

/** Whether a line is a single word such as `#x7Gq`, which may be either a generated secret or a commented-out one. */
export const isHashPrefixedWord = (text: string): boolean => /^#\S+$/.test(text) && !isSurelyComment(text)

/**
 * Divides a secret file's lines into secrets and comments. A line that begins with `#` counts as a secret only if no
 * other line looks more like a secret.
 */
export function secretLinesOf(content: string): SecretLines {
  const lines = content
    .split('\n')
    .map((line, i) => ({ number: i + 1, text: line.trim() }))
    .filter(({ text }) => text !== '')
  const possible = lines.filter(({ text }) => !isSurelyComment(text))
  const unmarked = possible.filter(({ text }) => !text.startsWith('#'))
  const words = possible.filter(({ text }) => isHashPrefixedWord(text))
  const secrets = [unmarked, words].find(({ length }) => length > 0) ?? possible
  const taken = new Set(secrets)
  return { secrets, comments: lines.filter((line) => !taken.has(line)) }
}

/** Reads a secret file. An error omits a path that may be the secret itself, given by mistake in place of its file. */
export function readSecretFile(path: string, what: string): SecretLines {
  const topDirectory = /^[\\/]?[^\\/]+[\\/]/.exec(path)?.[0] ?? path
  if (!existsSync(topDirectory))
    throw new ConfigError(
      `cannot read ${what}: there is no such file. The path is not shown, because it may be the secret itself`,
    )
  return secretLinesOf(readTextFile(path, what))
}

/** Returns the lines of a key file without trailing comments, which are unambiguous because keys never contain `#`. */
export const keyLinesOf = ({ secrets }: SecretLines): Line[] =>
  secrets.map(({ number, text }) => ({ number, text: text.split('#')[0]!.trim() })).filter(({ text }) => text !== '')
