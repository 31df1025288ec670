import { readTextFile } from './text-file.js'

/* The one grammar of files with passwords, cluster secrets and keys: docs/operations/security.md#secret-files */

interface Line {
  /** From 1. */
  readonly number: number
  /** Without blanks at its ends: `echo secret > file` writes one in cmd.exe. */
  readonly text: string
}

/** The lines that are not empty. */
export interface SecretLines {
  readonly secrets: readonly Line[]
  readonly comments: readonly Line[]
}

/** A mark with a blank after it, or a ruler. */
const isSurelyComment = (text: string): boolean => /^(?:#+|;+|\/\/+|--)\s|^#[#=*_-]*$/.test(text)

/** Such as `#x7Gq`: a generated secret, or one that was commented out. */
export const isHashPrefixedWord = (text: string): boolean => /^#\S+$/.test(text) && !isSurelyComment(text)

/** A secret may begin with `#`. Such a line counts only if no other line looks more like a secret. */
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

export const readSecretFile = (path: string, what: string): SecretLines => secretLinesOf(readTextFile(path, what))

/** No key has a `#`, so a comment may also follow it on its line. */
export const keyLinesOf = ({ secrets }: SecretLines): Line[] =>
  secrets.map(({ number, text }) => ({ number, text: text.split('#')[0]!.trim() })).filter(({ text }) => text !== '')
