import { type CaskadeError, CorruptionError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import type { JobRunner } from '../jobs/job-runner.js'
import { tablePath } from '../manifest/file-names.js'
import type { WarmupJob } from './lsm-jobs.js'
import type { TableBlocks } from './table/table-blocks.js'
import type { Level } from './version/level.js'
import type { LiveTable } from './version/live-table.js'
import type { VersionSet } from './version-set.js'

export interface WarmupOptions {
  /**
   * Maximum store size up to which tables are prefaulted and verified in the background. See `OpenOptions.warmupBytes`.
   */
  readonly warmupBytes: number
  readonly onEvent: (event: StoreEvent) => void
}

interface QueuedTable {
  readonly job: WarmupJob & { readonly bytes: number }
  readonly blocks: TableBlocks
}

/**
 * Prefaults and verifies each mapped table in a background thread, so that the first read of a block pays for no page
 * fault or checksum. See docs/internals/engine/lsm.md#warm-up.
 *
 * `LsmStore` starts the warm-up after the open, and each new version queues its new tables. One table is processed at a
 * time, and tables are queued only while the store fits into `warmupBytes`.
 */
export class Warmup {
  /** Bytes of the tables that are still to be verified. */
  bytesLeft = 0
  readonly #versionSet: VersionSet
  readonly #directory: string
  readonly #runner: JobRunner
  readonly #options: WarmupOptions
  readonly #queue: QueuedTable[] = []
  /**
   * The table readers that have already been queued for warm-up, and the `Level` objects whose tables have already been
   * examined. Both are skipped when looking for new tables.
   */
  readonly #seen = new WeakSet<LiveTable['reader'] | Level>()
  #isRunning = false
  #isStopped = false
  /** When the warm-up of the tables present at startup began. `undefined` if that initial warm-up is not running. */
  #startedAtMs: number | undefined

  constructor(versionSet: VersionSet, directory: string, runner: JobRunner, options: WarmupOptions) {
    this.#versionSet = versionSet
    this.#directory = directory
    this.#runner = runner
    this.#options = options
  }

  start(): void {
    if (this.#options.warmupBytes === 0) return
    this.#versionSet.onVersionChange = () => this.#addNewTables()
    this.#addNewTables()
    if (this.bytesLeft === 0) return
    this.#startedAtMs = performance.now()
    this.#options.onEvent({ level: 'info', name: 'warmup-started', details: { bytes: this.bytesLeft } })
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#runner.stop()
  }

  #addNewTables(): void {
    // Skip a store that exceeds `warmupBytes`: if it is larger than memory, the warm-up would evict the pages that
    // clients read.
    if (!this.#versionSet.fitsInto(this.#options.warmupBytes)) return
    const levels = this.#versionSet.version.levels.filter((level) => !this.#seen.has(level))
    for (const level of levels) this.#seen.add(level)
    const hasRoomForAll = this.#versionSet.bytes <= this.#versionSet.shareOf(this.#options.warmupBytes)
    // Queue the upper levels first, because they get the most reads per byte.
    for (const { meta, reader } of levels.flatMap(({ tables }) => tables)) {
      if (!reader.mapped || this.#seen.has(reader) || (!hasRoomForAll && this.#versionSet.isUncounted(meta))) continue
      this.#seen.add(reader)
      const { number, digest, fileBytes: bytes } = meta
      const { blocks } = reader.contents
      const path = tablePath(this.#directory, number)
      const verifies = meta.checked !== true
      const job = { type: 'warmup', path, number, digest, bytes, verifies, pages: blocks.beginWarmup() } as const
      if (verifies) {
        this.bytesLeft += bytes
        this.#queue.push({ job, blocks })
      } else this.#queue.unshift({ job, blocks })
    }
    this.#runNext()
  }

  #runNext(): void {
    while (!this.#isRunning && !this.#isStopped && this.#queue.length > 0) {
      const table = this.#queue.shift()!
      const live = this.#versionSet.table(table.job.number)
      // Skip a table that was dropped or unmapped while it waited in the queue. Unmapping reopens the table with a new
      // reader, so comparing the `blocks` objects detects both cases.
      if (live?.reader.contents.blocks === table.blocks) this.#run(table, live)
      else this.#end(table, false)
    }
  }

  #run(table: QueuedTable, live: LiveTable): void {
    // Keep the table mapped while the job runs, because the job holds raw addresses in the mapping.
    live.retain()
    this.#isRunning = true
    this.#runner.run(table.job, (error, isIntact) => {
      live.release()
      this.#isRunning = false
      if (this.#isStopped) return
      if (error !== undefined && this.#versionSet.has(table.job.number)) this.#report(table, error)
      // A page could not be loaded. Mark the blocks as unverified, because reading that page directly from the mapping
      // would raise SIGBUS.
      if (isIntact === false) table.blocks.distrust()
      this.#end(table, isIntact === true)
      this.#runNext()
    })
  }

  /** Reports a failed warm-up job. After any error, reads verify the table's blocks themselves. */
  #report({ blocks }: QueuedTable, error: CaskadeError): void {
    const isDamage = error instanceof CorruptionError
    const details = { code: error.code, message: error.message }
    this.#options.onEvent({ level: isDamage ? 'error' : 'warn', name: 'warmup-failed', details })
    if (!isDamage) return
    blocks.distrust()
    this.#versionSet.cache.onDamage?.(error)
  }

  #end({ job, blocks }: QueuedTable, isIntact: boolean): void {
    blocks.endWarmup(isIntact && this.#versionSet.has(job.number))
    if (job.verifies) this.bytesLeft -= job.bytes
    if (this.bytesLeft > 0 || this.#startedAtMs === undefined) return
    const ms = Math.round(performance.now() - this.#startedAtMs)
    this.#startedAtMs = undefined
    this.#options.onEvent({ level: 'info', name: 'warmup-finished', details: { ms } })
  }
}
