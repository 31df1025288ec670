// The examples on a page of the documentation. e2e/page-run.ts says how they are written.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../..', import.meta.url))

interface Block {
  language: string
  text: string
}

/** `section`: the heading of the only part that is wanted. */
export function blocksOf(page: string, section?: string): Block[] {
  const whole = readFileSync(join(root, page), 'utf8')
  const part = section === undefined ? whole : whole.split(/^## /m).find((each) => each.startsWith(`${section}\n`))
  if (part === undefined) throw new Error(`${page} has no section "${section}"`)
  const blocks = part.matchAll(/^```(\w*)\n(.*?)^```/gms)
  return Array.from(blocks, ([, language, content]) => ({ language: language!, text: content! }))
}

/** A line that ends in a backslash goes on in the next one. */
export const stepsOf = (text: string) =>
  Array.from(text.matchAll(/^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)/gm), ([, command, output]) => ({
    command: command!,
    output: output!.trimEnd(),
  }))

/** Dates, times, versions of 15 digits and the width of columns differ from those on the page. */
export function patternOf(output: string): RegExp {
  const pattern = output
    .replace(/[.*+?^${}()|[\]\\]/g, '\\$&')
    .replaceAll('…', '.+?')
    .replace(/ {2,}/g, ' {2,}')
    .replace(/\b20[\d-]+T[\d-]+Z/g, '20[\\d-]+T[\\d-]+Z')
    .replace(/\b1\d{12}\b/g, '\\d{13}')
    .replace(/\b\d{15}\b/g, '\\d{1,15}')
  return new RegExp(`^${pattern}$`, 's')
}
