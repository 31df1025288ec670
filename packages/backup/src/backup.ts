import { type BackupOptions, tuningOf } from './backup-options.js'
import { BackupRun } from './backup-run.js'
import { codeOf, TransientRefusal } from './errors.js'
import { pause } from './pace.js'
import { Repository } from './repository.js'
import { RunnerReport } from './runner-report.js'
import { type Database, sourceOf } from './source.js'
import { RestartRun } from './source-lineage.js'

/** The database is closed, or it is not the one of the target. */
const fatalCodes: ReadonlySet<unknown> = new Set([
  'CASKADE_BAD_TARGET',
  'CASKADE_WRONG_KEY',
  'CASKADE_WRONG_STORE',
  'CASKADE_CLOSED',
  'CASKADE_UPGRADE_NEEDED',
])
const restartDelayMs = 20

const isTransient = (error: unknown): boolean =>
  error instanceof TransientRefusal || (codeOf(error) !== undefined && !fatalCodes.has(codeOf(error)))

/** Backs up a database to `s3://BUCKET/PATH` or a directory. It switches the history on, and leaves it on. */
export async function backup(database: Database, target: string, options: BackupOptions = {}): Promise<void> {
  const { key, encryption = true, once = false, signal, onEvent } = options
  if ((key !== undefined) !== encryption)
    throw new TypeError('give a key, or encryption: false for a backup that anyone with the objects can read; not both')
  const tuning = tuningOf(options)
  const source = sourceOf(database, signal)
  using repository = await Repository.open(target, options)
  const report = new RunnerReport(source, onEvent)
  for (let hasBegun = false; ; ) {
    try {
      const run = new BackupRun(source, repository, report, tuning, options)
      await run.begin()
      if (!hasBegun) onEvent?.({ type: 'begun', place: repository.location })
      hasBegun = true
      return await run.run()
    } catch (error) {
      if (signal?.aborted && !once) return
      const hasFailed = !(error instanceof RestartRun)
      if (hasFailed) {
        if (once || !hasBegun || !isTransient(error)) throw error
        report.fail('backup', error as Error)
        // The database may be what has failed.
        await report.send().catch(() => {})
      }
      await pause(hasFailed ? tuning.pieceEveryMs : restartDelayMs, signal).catch(() => {})
    }
  }
}
