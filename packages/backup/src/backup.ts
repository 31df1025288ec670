import { type BackupOptions, tuningOf } from './backup-options.js'
import { BackupRun } from './backup-run.js'
import { codeOf, TransientRefusal } from './errors.js'
import { pause } from './pace.js'
import { Repository } from './repository.js'
import { RunnerReport } from './runner-report.js'
import { type Database, sourceOf } from './source.js'
import { RestartRun } from './source-lineage.js'

/**
 * Errors that a running backup does not retry, such as a closed database, or a backup location that belongs to another
 * database or encryption key.
 */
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

/**
 * Continuously backs up a database to `target`, which is `s3://BUCKET/PATH` or a directory, for point-in-time recovery.
 * It takes a base (full) backup periodically and archives all changes in between. It enables the database's history and
 * leaves it enabled.
 *
 * Resolves when `signal` aborts, or after one base backup if `once` is set. Once a continuous backup has started, it
 * reports transient failures to `onEvent` and retries. With `once`, it rejects at the first failure or abort.
 *
 * @throws `CASKADE_BAD_TARGET` if the target is invalid, rejects the credentials, or belongs to another database.
 * @throws `CASKADE_WRONG_KEY` if `key` is malformed, or the target uses another key or none.
 * @throws `CASKADE_UNAVAILABLE` if the object store or the cluster is unreachable at the start, or with `once`.
 * @throws `CASKADE_CORRUPTION` if the target's `repository.json` is corrupt, or missing although backups exist.
 * @throws `CASKADE_WRONG_STORE` for a Bitcask store, which has no history.
 * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the database is read-only or closed.
 * @throws `TypeError` unless exactly one of `key` and `encryption: false` is given.
 * @throws `RangeError` if a numeric option is out of range.
 * @example
 * ```ts
 * import { backup, newKeys } from '@caskade/backup'
 * import { open } from 'caskade'
 *
 * const { writeKey, restoreKey } = newKeys() // keep restoreKey safe: only it can restore
 * const db = await open('./data')
 * await backup(db, './backups', { key: writeKey, once: true })
 * await db.close()
 * ```
 */
export async function backup(database: Database, target: string, options: BackupOptions = {}): Promise<void> {
  const { key, encryption = true, once = false, signal, onEvent } = options
  if ((key !== undefined) !== encryption)
    throw new TypeError(
      'exactly one of the options "key" and "encryption: false" must be given: pass key to encrypt the backup',
    )
  const tuning = tuningOf(options)
  const source = sourceOf(database, signal)
  using repository = await Repository.open(target, options)
  const report = new RunnerReport(source, onEvent)
  for (let hasBegun = false; ;) {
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
        // Ignore a failure to send the status report to the database, because the database itself may have caused the
        // backup error.
        await report.send().catch(() => {})
      }
      await pause(hasFailed ? tuning.pieceEveryMs : restartDelayMs, signal).catch(() => {})
    }
  }
}
