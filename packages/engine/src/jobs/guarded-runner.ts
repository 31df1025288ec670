import { InvariantError } from '../errors/invariant.js'
import type { InvariantGuard } from '../errors/invariant-guard.js'
import type { JobRunner } from './job-runner.js'

/**
 * Wraps a store's runner, so that `guard` learns of each invariant that breaks in a job or in its callback. A job's
 * error is reported before the callback runs, because callbacks retry or ignore some failures.
 */
export const guardedRunner = (runner: JobRunner, guard: InvariantGuard): JobRunner => ({
  get busy(): boolean {
    return runner.busy
  },
  run: (job, callback) =>
    runner.run(job, (error, result) => {
      if (error instanceof InvariantError) guard.report(error)
      guard.contain(() => callback(error, result))
    }),
  pump: () => runner.pump(),
  wait: (timeoutMs) => runner.wait(timeoutMs),
  stop: () => runner.stop(),
})
