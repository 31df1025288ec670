import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PartialStrykerOptions } from '@stryker-mutator/api/core'
import type { Mutant } from './mutant-list.js'
import type { Outcome } from './mutation-report.js'
import { jobFile, type StrykerJob } from './stryker-job.js'

export interface StrykerRun extends Omit<StrykerJob, 'order'> {
  /** A temporary directory. Its folder `checkout` is the copy to mutate. */
  readonly directory: string
  readonly sample: readonly Mutant[]
  readonly concurrency: number
  /** Ends the run at once. */
  readonly signal: AbortSignal
}

/** Runs Stryker on the sample, and reports each outcome as it arrives. Resolves to Stryker's output if it has failed. */
export async function runStryker(
  { directory, sample, tests, testMsMax, concurrency, signal }: StrykerRun,
  onOutcome: (id: string, outcome: Outcome) => void,
): Promise<string | undefined> {
  if (signal.aborted) return undefined
  const [cwd, temporary] = [join(directory, 'checkout'), join(directory, 'tmp')]
  const programs = join(cwd, 'test/dist/mutation')
  const job: StrykerJob = { order: sample.map(({ id }) => id), tests, testMsMax }
  const options: PartialStrykerOptions = {
    plugins: [join(programs, 'stryker-plugins.js')],
    testRunner: 'nearest',
    checkers: ['sample'],
    reporters: ['parent'],
    vitest: { configFile: 'vitest.mutation.config.ts', related: false },
    // In Stryker's own sandbox, the workspace's packages would resolve to the unchanged files.
    inPlace: true,
    disableTypeChecks: false,
    ignorePatterns: ['**', ...Object.keys(tests).map((file) => `!${file}`)],
    mutate: sample.map(
      ({ compiled, location: { start, end } }) =>
        `${compiled}:${start.line + 1}:${start.column}-${end.line + 1}:${end.column}`,
    ),
    concurrency,
    // A timeout counts as a kill, so a busy machine must not cause one.
    timeoutFactor: 3,
    timeoutMS: 15_000,
    dryRunTimeoutMinutes: 60,
    warnings: false,
    allowConsoleColors: false,
  }
  mkdirSync(temporary)
  writeFileSync(join(cwd, jobFile), JSON.stringify(job))
  writeFileSync(join(cwd, 'stryker.conf.json'), JSON.stringify(options))
  const env = { ...process.env, TMPDIR: temporary, CASKADE_TEST_SHORT: '1', CASKADE_TEST_CI: '1' }
  // Stryker leads its own process group, so that one signal ends its test processes too.
  const stryker = fork(join(programs, 'stryker-main.js'), { cwd, env, detached: true, silent: true, execArgv: [] })
  let output = ''
  for (const stream of [stryker.stdout!, stryker.stderr!]) stream.on('data', (chunk) => (output += chunk))
  const ids = new Set(job.order)
  let isComplete = false
  stryker.on('message', (message: [string, Outcome] | 'complete') => {
    if (message === 'complete') isComplete = true
    else if (ids.has(message[0])) onOutcome(...message)
  })
  const stop = (): void => void (stryker.connected && process.kill(-stryker.pid!, 'SIGKILL'))
  signal.addEventListener('abort', stop)
  await once(stryker, 'close')
  signal.removeEventListener('abort', stop)
  return isComplete || signal.aborted ? undefined : `Stryker has failed:\n${output}`
}
