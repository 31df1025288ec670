import { hash } from 'node:crypto'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { TimeSpan } from '@caskade/engine'
import { writeAtomically } from './atomic-file.js'
import { encodeRunEnd, encodeRunStart, runVersion } from './change-run-format.js'
import { ChangeRunReader } from './change-run-reader.js'
import type { PieceChanges } from './change-sort.js'
import type { JobPool } from './job-pool.js'
import { OrderedTasks } from './ordered-tasks.js'
import { bytesOfWindow, mergeRanges } from './record-merge.js'

export interface RunOptions {
  /** Directory for the sorted run files of the external merge sort. It must hold no files of another restore. */
  readonly directory: string
  /** AES-256 key for the run files, 32 bytes. */
  readonly key: Uint8Array
  readonly pool: JobPool
  /** Approximate number of bytes that one worker thread job sorts or merges. */
  readonly jobBytes: number
  /** Maximum number of sorted run files that one merge reads at the same time. */
  readonly fanIn: number
  readonly signal: AbortSignal | undefined
}

/**
 * An external merge sort of the changes since a base backup, used by restores. Each run is an encrypted file that holds
 * the last change of each key within a time span, in key order. Runs cover consecutive spans and are written
 * atomically, so an interrupted restore can reuse them.
 */
export class ChangeRuns {
  readonly #options: RunOptions
  readonly #suffix: string
  /** Time spans of the commits in each sorted run file, consecutive and oldest first. */
  #runs: TimeSpan[] = []

  constructor(options: RunOptions) {
    this.#options = options
    this.#suffix = `${hash('sha256', options.key).slice(0, 8)}.run${runVersion}`
  }

  readonly #pathOf = ({ from, to }: TimeSpan): string => join(this.#options.directory, `${from}-${to}-${this.#suffix}`)

  /**
   * Reuses the sorted run files of an interrupted restore, and deletes the other run files. Resolves to the time up to
   * which the reused files hold all commits after `from`.
   */
  async resume(from: number): Promise<number> {
    const { directory } = this.#options
    await mkdir(directory, { recursive: true, mode: 0o700 })
    const names = await readdir(directory)
    const ends = new Map<number, number>()
    for (const [start, end, suffix] of names.map((name) => name.split('-')))
      if (suffix === this.#suffix) ends.set(Number(start), Math.max(Number(end), ends.get(Number(start)) ?? 0))
    let time = from
    for (; (ends.get(time) ?? 0) > time; time = ends.get(time)!) this.#runs.push({ from: time, to: ends.get(time)! })
    const kept = new Set(this.#runs.map(this.#pathOf))
    for (const path of names.map((name) => join(directory, name)))
      if (!kept.has(path) && /\.run\d+(\.\w+\.tmp)?$/.test(path)) await rm(path, { force: true })
    return time
  }

  /**
   * Sorts the changes of these incremental backups into run files, then merges the files until at most `fanIn` remain.
   */
  async add(pieces: AsyncIterable<PieceChanges> | PieceChanges[]): Promise<void> {
    const { fanIn } = this.#options
    await this.sort(pieces)
    for (let at = 0; this.#runs.length > fanIn; at++) {
      if (at >= this.#runs.length - 1) at = 0
      const group = this.#runs.slice(at, at + Math.min(fanIn, this.#runs.length - fanIn + 1))
      this.#runs.splice(at, group.length, await this.#merge(group))
    }
  }

  /** Sorts changes like `add`, but leaves the merging to a later `add`. */
  async sort(all: AsyncIterable<PieceChanges> | PieceChanges[]): Promise<void> {
    const { pool, key, jobBytes, signal } = this.#options
    await using sorts = new OrderedTasks(pool.size)
    const sort = (pieces: PieceChanges[], inputBytes: number) => {
      const span = { from: pieces[0]!.from, to: pieces.at(-1)!.to }
      return sorts.add(
        async () => writeAtomically(this.#pathOf(span), (await pool.run('sortRun', { pieces, key }, inputBytes)).bytes),
        () => this.#runs.push(span),
      )
    }
    const group: PieceChanges[] = []
    let bytes = 0
    for await (const piece of all) {
      signal?.throwIfAborted()
      group.push(piece)
      bytes += piece.records.length
      if (bytes < jobBytes) continue
      await sort(group.splice(0), bytes)
      bytes = 0
    }
    if (group.length > 0) await sort(group, bytes)
    await sorts.finish()
  }

  async #merge(group: readonly TimeSpan[]): Promise<TimeSpan> {
    const { pool, key, jobBytes, signal } = this.#options
    const span = { from: group[0]!.from, to: group.at(-1)!.to }
    await writeAtomically(this.#pathOf(span), async (append) => {
      await using reader = new ChangeRunReader()
      await reader.open(group.map(this.#pathOf), key, new Uint8Array())
      await append(encodeRunStart(mergeRanges(reader.ranges.flat()), key))
      await using merges = new OrderedTasks(pool.size + 1)
      for (let isDone = false; !isDone;) {
        signal?.throwIfAborted()
        const window = await reader.take(jobBytes)
        const merge = () => pool.run('mergeRuns', { window, key }, bytesOfWindow(window))
        await merges.add(merge, ({ bytes }) => append(bytes))
        isDone = window.last === undefined
      }
      await merges.finish()
      await append(encodeRunEnd(key))
    })
    for (const run of group) await rm(this.#pathOf(run))
    return span
  }

  /** The paths of all runs, oldest first. */
  get paths(): string[] {
    return this.#runs.map(this.#pathOf)
  }

  /** Opens all runs in `reader`, for the keys after `after`. */
  openReader(reader: ChangeRunReader, after: Uint8Array): Promise<void> {
    return reader.open(this.paths, this.#options.key, after)
  }
}
