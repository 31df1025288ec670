// Reads the JSON report of vitest: what has failed, and what was skipped.
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { root } from './pnpm.mjs'

export const allowedSkipsPath = 'test/allowed-skips.txt'

const reasonCharsMax = 1500

/** A message in one line, without its stack. Of a long one, the beginning and the end. */
function reasonOf(message = '') {
  const line = message
    .replace(/\n\s+at .*/g, '')
    .replace(/\s+/g, ' ')
    .trim()
  const half = reasonCharsMax / 2
  return line.length <= reasonCharsMax ? line : `${line.slice(0, half)} … ${line.slice(-half)}`
}

/** See test/failures/kept-failures.ts. */
const keptOf = ({ meta }) => (meta?.keptIn === undefined ? '' : ` (seed, files and logs: ${meta.keptIn})`)

/** A file that does not load has no tests, and counts as one failure. */
export const failuresOf = ({ testResults }) =>
  testResults.flatMap(({ name, status, message, assertionResults }) => {
    const path = relative(root, name)
    const failed = assertionResults.filter((test) => test.status === 'failed')
    if (status === 'failed' && failed.length === 0) return [`${path}: ${reasonOf(message)}`]
    return failed.map((test) => `${path} > ${test.fullName}: ${reasonOf(test.failureMessages[0])}${keptOf(test)}`)
  })

/** The skipped tests, each with its reason from the list if it has one. Those after a failed hook count as that failure. */
export function skipsOf({ testResults }) {
  const allowed = readAllowedSkips()
  return testResults
    .filter(({ status }) => status !== 'failed')
    .flatMap(({ name, assertionResults }) =>
      assertionResults
        .filter(({ status }) => status !== 'passed')
        .map(({ fullName }) => ({
          test: `${relative(root, name)} > ${fullName}`,
          reason: allowed.find(({ words }) => fullName.includes(words))?.reason,
        })),
    )
}

function readAllowedSkips() {
  const paragraphs = readFileSync(join(root, allowedSkipsPath), 'utf8')
    .replace(/^#.*\n/gm, '')
    .trim()
    .split('\n\n')
  return paragraphs.flatMap((paragraph) => {
    const [reason, ...titles] = paragraph.split('\n')
    return titles.map((title) => ({ reason, words: title.trim() }))
  })
}
