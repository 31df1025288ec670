import { type CaskadeError, CorruptionError } from '../errors.js'
import type { JobRunner } from '../jobs/job-runner.js'
import { tablePath } from '../manifest/file-names.js'
import type { StoreEvent } from '../store.js'
import type { WarmupJob } from './lsm-jobs.js'
import type { TableBlocks } from './table/table-blocks.js'
import type { Tree } from './tree.js'
import type { Level } from './version/level.js'
import type { LiveTable } from './version/live-table.js'

export interface WarmupOptions {
  /** See `OpenOptions.warmupBytes`. */
  readonly warmupBytes: number
  readonly onEvent: (event: StoreEvent) => void
}

interface QueuedTable {
  readonly job: WarmupJob & { readonly bytes: number }
  readonly blocks: TableBlocks
}

/**
 * Has a background thread load and verify each mapped table, so that reads pay nothing at their first use of a block:
 * docs/engine/lsm.md#warm-up.
 */
export class Warmup {
  /** Bytes of the tables that are still to be verified. */
  bytesLeft = 0
  readonly #tree: Tree
  readonly #directory: string
  readonly #runner: JobRunner
  readonly #options: WarmupOptions
  readonly #queue: QueuedTable[] = []
  /** The readers of all tables that were ever queued, and the levels that were searched for them. */
  readonly #seen = new WeakSet<LiveTable['reader'] | Level>()
  #isRunning = false
  #isStopped = false
  /** Set during the warm-up that follows the open. */
  #startedAtMs: number | undefined

  constructor(tree: Tree, directory: string, runner: JobRunner, options: WarmupOptions) {
    this.#tree = tree
    this.#directory = directory
    this.#runner = runner
    this.#options = options
  }

  start(): void {
    if (this.#options.warmupBytes === 0) return
    this.#tree.onVersion = () => this.#addNewTables()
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
    // In a store that is larger than memory, the warm-up would evict what clients read.
    if (!this.#tree.fitsInto(this.#options.warmupBytes)) return
    const levels = this.#tree.version.parts.filter((level) => !this.#seen.has(level))
    for (const level of levels) this.#seen.add(level)
    // The upper levels come first. They get the most reads for each byte.
    for (const { meta, reader } of levels.flatMap(({ tables }) => tables)) {
      if (!reader.mapped || this.#seen.has(reader)) continue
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
      const live = this.#tree.table(table.job.number)
      // A table that was unmapped meanwhile has another reader.
      if (live?.reader.contents.blocks === table.blocks) this.#run(table, live)
      else this.#end(table, false)
    }
  }

  #run(table: QueuedTable, live: LiveTable): void {
    // The job has the addresses of the mapping.
    live.retain()
    this.#isRunning = true
    this.#runner.run(table.job, (error, isSound) => {
      live.release()
      this.#isRunning = false
      if (this.#isStopped) return
      if (error !== undefined && this.#tree.has(table.job.number)) this.#report(table, error)
      // A page could not be loaded. A trusted read of it would raise SIGBUS.
      if (isSound === false) table.blocks.distrust()
      this.#end(table, isSound === true)
      this.#runNext()
    })
  }

  /** After any error, reads verify the blocks of the table themselves. */
  #report({ blocks }: QueuedTable, error: CaskadeError): void {
    const isDamage = error instanceof CorruptionError
    const details = { code: error.code, message: error.message }
    this.#options.onEvent({ level: isDamage ? 'error' : 'warn', name: 'warmup-failed', details })
    if (!isDamage) return
    blocks.distrust()
    this.#tree.cache.onDamage?.(error)
  }

  #end({ job, blocks }: QueuedTable, isSound: boolean): void {
    blocks.endWarmup(isSound && this.#tree.has(job.number))
    if (job.verifies) this.bytesLeft -= job.bytes
    if (this.bytesLeft > 0 || this.#startedAtMs === undefined) return
    const ms = Math.round(performance.now() - this.#startedAtMs)
    this.#startedAtMs = undefined
    this.#options.onEvent({ level: 'info', name: 'warmup-finished', details: { ms } })
  }
}
