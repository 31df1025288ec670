import { countOf, countText, latencyText } from '../../number-text.js'
import type { Check } from './load.js'
import type { Verdict } from './verification.js'

/**
 * Summarises the result of a verification. `unproven` means that there was no violation, but some guarantee had no
 * responses to check.
 */
export function outcomeOf({ checks }: Verdict): 'passed' | 'failed' | 'unproven' {
  if (checks.some(({ violations }) => violations.length > 0)) return 'failed'
  return checks.every(({ operations }) => operations > 0) ? 'passed' : 'unproven'
}

const lastLines = {
  passed: 'Passed: all responses agree with the guarantees.',
  failed: 'Failed: see the shortest example above. Its times are in milliseconds.',
  unproven: 'Not proven: too few requests were answered.',
}

function checkLines({ promise, operations, violations: [shortest] }: Check): string[] {
  const word = shortest !== undefined ? 'FAILED' : operations > 0 ? 'ok' : '?'
  const example = shortest?.split('\n').map((line) => `          ${line}`) ?? []
  return [`${word.padEnd(8)}${promise} (${countOf(operations, 'answer')}).`, ...example]
}

export function verdictText(verdict: Verdict): string {
  const { checks, undecided, late, availability, longestWithoutWrite } = verdict
  const time = (ms: number) => latencyText(ms * 1000)
  const lines = [...checks.flatMap(checkLines), '']
  for (const { requests, failedOnce, failedTwice, p99Ms } of Object.values(availability))
    lines.push(
      `Of ${countOf(requests, 'request')} at a fixed rate, ${countText(failedOnce)} failed, and ` +
        `${countText(failedTwice)} failed again at a second attempt. 99 % took at most ${time(p99Ms)}.`,
    )
  lines.push(
    `Each partition got a write per second. The longest time without a successful one was ${time(longestWithoutWrite.maxMs)}.`,
  )
  if (late.length > 0) lines.push(`${countOf(late.length, 'request')} got no answer by the deadline.`)
  if (undecided > 0) lines.push(`${countOf(undecided, 'key')} could not be checked: too many commands had no result.`)
  return `${[...lines, '', lastLines[outcomeOf(verdict)]].join('\n')}\n`
}
