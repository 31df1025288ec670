import { type BackupOptions, timingOf } from './backup-options.js'
import { BackupRun } from './backup-run.js'
import { codeOf, PassingRefusal } from './errors.js'
import { pause } from './pace.js'
import { Repository } from './repository.js'
import { RunnerReport } from './runner-report.js'
import { type Database, sourceOf } from './source.js'
import { StartAgain } from './source-past.js'

/** The database is closed, or it is not the one of the target. */
const finalCodes: ReadonlySet<unknown> = new Set([
  'CASKADE_BAD_TARGET',
  'CASKADE_WRONG_KEY',
  'CASKADE_WRONG_STORE',
  'CASKADE_CLOSED',
  'CASKADE_UPGRADE_NEEDED',
])
const startAgainMs = 20

const mayPass = (error: unknown): boolean =>
  error instanceof PassingRefusal || (codeOf(error) !== undefined && !finalCodes.has(codeOf(error)))

/** Backs up a database to `s3://BUCKET/PATH` or a directory. It switches the history on, and leaves it on. */
export async function backup(database: Database, target: string, options: BackupOptions = {}): Promise<void> {
  const { key, encryption = true, once = false, signal, onEvent } = options
  if ((key !== undefined) !== encryption)
    throw new TypeError('give a key, or encryption: false for a backup that anyone with the objects can read; not both')
  const timing = timingOf(options)
  const source = sourceOf(database, signal)
  using repository = await Repository.open(target, options)
  const report = new RunnerReport(source, onEvent)
  for (let hasBegun = false; ; ) {
    try {
      const run = new BackupRun(source, repository, report, timing, options)
      await run.begin()
      if (!hasBegun) onEvent?.({ type: 'begun', place: repository.place })
      hasBegun = true
      return await run.run()
    } catch (error) {
      if (signal?.aborted && !once) return
      const hasFailed = !(error instanceof StartAgain)
      if (hasFailed) {
        if (once || !hasBegun || !mayPass(error)) throw error
        report.fail('backup', error as Error)
        // The database may be what has failed.
        await report.send().catch(() => {})
      }
      await pause(hasFailed ? timing.pieceEveryMs : startAgainMs, signal).catch(() => {})
    }
  }
}
