import { spawn } from 'node:child_process'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { copyRules } from '@caskade/engine/internal'
import { memoryDirectory, rounds } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { testSeed } from '../support/test-seed.js'
import { type AgreementBug, agreementBugs } from './deliberate-bugs.js'

// A short `npm run agreement`: docs/internals/cluster/testing.md#agreement. The runs mostly wait for clocks, so several run at once.

const main = fileURLToPath(new URL('./agreement-main.js', import.meta.url))
const withBug = ['--import', new URL('../chaos/bug-main.js', import.meta.url).href]
const options = { concurrent: true, timeout: 600_000 }

/** A short run has each kind of round on some ground. A full one has all on each. */
const fewRounds: Record<string, string[]> = {
  cluster: ['kill', 'messages held back', 'kill of all', 'expiry'],
  alone: ['compaction', 'restart', 'new index', 'deletion of all', 'clock behind', 'restore in place'],
  embedded: ['power cut', 'power cut without syncs', 'clock ahead', 'going back'],
}

interface Report {
  readonly copies: string[]
  readonly rounds: number
  readonly restores: number
  readonly outcomes: Record<string, number>
  readonly siblings?: number
  readonly deletions?: number
  readonly message?: string
}

async function agreement(args: string[], signal: AbortSignal, bug?: AgreementBug): Promise<Report> {
  using directory = new TemporaryDirectory(memoryDirectory())
  const env = { ...process.env, TMPDIR: directory.path, CHAOS_BUG: JSON.stringify(bug) }
  const child = spawn(process.execPath, [...(bug ? withBug : []), main, ...args], { env })
  signal.addEventListener('abort', () => child.kill())
  const [out, errors] = await Promise.all([text(child.stdout), text(child.stderr)])
  const last = out.trimEnd().split('\n').at(-1)!
  expect(last, errors).toContain('"violations"')
  return JSON.parse(last)
}

describe.each(Array.from({ length: rounds(3, 1) }, (_, i) => testSeed + i))('seed %i', (seed) => {
  test.for(['cluster', 'alone', 'embedded'])(
    '%s: records, change stream, indexes and copies agree',
    options,
    async (deployment, { signal }) => {
      const only = fewRounds[deployment]!.slice(0, rounds(0, Number.POSITIVE_INFINITY)).flatMap((name) => [
        '--only',
        name,
      ])
      const cache = (seed % 2 === 1) === (deployment === 'cluster') ? ['--tiny-cache'] : []
      const report = await agreement(['--ground', deployment, '--seed', `${seed}`, ...only, ...cache], signal)
      expect(report, report.message).toMatchObject({ violations: 0 })
      // A product that refuses all writes, or offers no earlier moment, would agree with itself.
      for (const route of deployment === 'embedded' ? ['batch', 'atomic'] : ['batch', 'http', 'multi', 'script'])
        expect(Object.keys(report.outcomes)).toEqual(expect.arrayContaining([`${route} done`, `${route} refused`]))
      expect(report.restores).toBeGreaterThan(2 * report.rounds)
      const methods = Object.keys(copyRules).filter((method) => (method === 'cluster') === (deployment === 'cluster'))
      expect(report.copies.sort()).toEqual(methods.sort())
    },
  )

  test('multi-master buckets, their mirror and their restores agree', options, async ({ signal }) => {
    const only = ['kill', 'isolation', 'expiry'].slice(0, rounds(0, 3)).flatMap((name) => ['--only', name])
    const report = await agreement(['--ground', 'buckets', '--seed', `${seed}`, ...only], signal)
    expect(report, report.message).toMatchObject({ violations: 0 })
    expect(Object.keys(report.outcomes)).toEqual(expect.arrayContaining(['put', 'conditional put', 'deletion']))
    expect(Math.min(report.siblings!, report.deletions!, report.restores)).toBeGreaterThan(0)
  })
})

describe('it finds a deliberate bug', () => {
  const cases = Object.entries(agreementBugs).flatMap(([kind, bugs]) =>
    bugs.slice(0, rounds(bugs.length, 1)).map((bug) => [kind, bug.title, bug] as const),
  )
  test.for(cases)('%s: %s', options, async ([, , bug], { signal }) => {
    const args = ['--ground', bug.ground, '--seed', `${testSeed}`, '--only', bug.round, '--cycles', '100']
    const { message = 'it was not found' } = await agreement(args, signal, bug)
    expect(message).toMatch(/^Disagreement: /)
    expect(message).toMatch(bug.disagreement)
  })
})
