import { closeSync, copyFileSync, fsyncSync, mkdirSync, openSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { StoreEvent } from '@caskade/engine'
import type { Topology } from '../port/topology.js'
import { StoreError } from '../store/store-error.js'
import { skipsIntactWrites } from '../store/store-file.js'
import { timeName } from './kept-records.js'

/**
 * Saves the log segments whose intact writes the state store's recovery is about to erase, because they follow a gap.
 * The copies go to `lost/member-TIME`, which `KeptRecords` reports and `caskade export` reads.
 */
export class SkippedWrites {
  readonly #recordsDirectory: string
  readonly #directory: string
  #hasCopies = false

  constructor(recordsDirectory: string, wallMs: number) {
    this.#recordsDirectory = recordsDirectory
    this.#directory = join(recordsDirectory, 'lost', `member-${timeName(wallMs)}`)
  }

  /**
   * Must be called synchronously with each event of the opening store, which changes its files only afterwards.
   *
   * @throws StoreError if the copy fails, which aborts the recovery
   */
  onEvent(event: StoreEvent): void {
    if (!skipsIntactWrites(event)) return
    const file = String(event.details.file)
    try {
      this.#copy(file)
    } catch (error) {
      throw new StoreError(
        'CASKADE_IO',
        `the log file ${file} has a gap, and the node cannot save a copy of it under lost/, which it must do ` +
          `before it starts: ${(error as Error).message}`,
      )
    }
  }

  #copy(from: string): void {
    const to = join(this.#directory, 'cluster', 'node', basename(from))
    this.#hasCopies = true
    mkdirSync(dirname(to), { recursive: true })
    copyFileSync(from, to)
    sync(to, 'r+')
    if (process.platform === 'win32') return
    for (const path of [dirname(to), dirname(dirname(to)), this.#directory, dirname(this.#directory)]) sync(path, 'r')
    sync(this.#recordsDirectory, 'r')
  }

  get hasCopies(): boolean {
    return this.#hasCopies
  }

  /** Deletes the copies if every bucket acknowledges a quorum write only when another replica has it too. */
  dropIfReplicated({ buckets, claim }: Pick<Topology, 'buckets' | 'claim'>): void {
    const replicasMin = claim.reduce((count, replicas) => Math.min(count, replicas.length), Number.POSITIVE_INFINITY)
    if (buckets.every(({ w, change }) => Math.min(w, change?.copiesMin ?? w, replicasMin) > 1))
      rmSync(this.#directory, { recursive: true, force: true })
  }
}

function sync(path: string, flags: string): void {
  const file = openSync(path, flags)
  try {
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}
