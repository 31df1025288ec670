import type { LiveFiles } from '../manifest/live-files.js'
import type { SegmentWriter } from './segment-writer.js'

/**
 * Group commit: concurrent writers share one fsync. Each `LogStore` and record log owns one.
 *
 * An fsync covers all writes made before it began, and at most one runs at a time. Writers that arrive while it runs
 * share the next one. It begins in a microtask, so the writers that the last one has woken stay in one group. A failed
 * fsync is never retried.
 */
export class GroupSync {
  readonly #sync: () => Promise<number>
  #durableSequence: number
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined
  #failed: Promise<void> | undefined

  /** `sync` makes everything written so far durable and resolves to the sequence of the last write it covers. */
  constructor(sync: () => Promise<number>, durableSequence: number) {
    this.#sync = sync
    this.#durableSequence = durableSequence
  }

  get durableSequence(): number {
    return this.#durableSequence
  }

  /**
   * Returns a promise that resolves once writes up to `sequence` are durable, or `undefined` if they already are. After
   * a failed fsync, the promise always rejects with that error.
   */
  syncTo(sequence: number): Promise<void> | undefined {
    if (sequence <= this.#durableSequence) return undefined
    if (this.#failed !== undefined) return this.#failed
    this.#next ??= (this.#running ?? Promise.resolve()).then(() => this.#begin())
    return this.#next
  }

  /** Resolves when no fsync is running or queued. Never rejects. */
  async idle(): Promise<void> {
    while (this.#next ?? this.#running) await (this.#next ?? this.#running)!.catch(() => {})
  }

  #begin(): Promise<void> {
    this.#next = undefined
    this.#running = this.#sync().then(
      (sequence) => {
        this.#durableSequence = sequence
        this.#running = undefined
      },
      (error) => {
        this.#running = undefined
        this.#next = undefined
        // Never retry: the kernel reports a lost write only once, so the next fsync would falsely succeed.
        this.#failed = Promise.reject(error)
        this.#failed.catch(() => {})
        throw error
      },
    )
    return this.#running
  }
}

/**
 * Fsyncs the committed data in these segments, oldest first, so that a power loss can lose only a suffix of the log.
 * `retain` keeps a segment's file open until the function that it returns is called.
 *
 * It also checks that the files still exist, because fsync succeeds on a deleted file. That check must follow the
 * writes, but not their fsync, so it runs while the thread pool waits for the disk.
 */
export async function syncSegments<S extends SegmentWriter>(
  live: LiveFiles,
  segments: readonly S[],
  retain: (segment: S) => () => void,
): Promise<void> {
  const unsynced = segments.filter(({ syncedEnd, committedEnd }) => syncedEnd < committedEnd)
  const releases = unsynced.map(retain)
  try {
    // Fsync the manifest first. Records that have moved from the log to a new file are durable only once the manifest
    // edit that lists that file is.
    await live.sync()
    let isChecked = false
    for (const segment of unsynced) {
      const { committedEnd } = segment
      if (segment.syncedEnd >= committedEnd) continue
      const synced = segment.file.syncLater()
      try {
        isChecked = segment === unsynced.at(-1)
        if (isChecked) live.manifest.checkLog()
      } finally {
        await synced
      }
      if (segment.syncedEnd < committedEnd) segment.markSynced(committedEnd)
    }
    if (!isChecked) live.manifest.checkLog()
  } finally {
    for (const release of releases) release()
  }
}

/** Like `syncSegments`, but blocks. It is for a process that exits, and so does not update the segments. */
export function syncSegmentsAtExit(live: LiveFiles, segments: readonly SegmentWriter[]): void {
  live.manifest.sync()
  for (const { file, syncedEnd, committedEnd } of segments) if (syncedEnd < committedEnd) file.sync()
}
