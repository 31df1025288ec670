import type { LiveFiles } from '../manifest/live-files.js'
import type { SegmentWriter } from './segment-writer.js'

/**
 * Group commit: concurrent writers share one sync. A sync covers everything written before it began. A writer that
 * needs one while a sync runs waits for the next, together with all others that came meanwhile.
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

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** `undefined`: writes up to `sequence` are durable. After a failed sync every call rejects with its error. */
  syncTo(sequence: number): Promise<void> | undefined {
    if (sequence <= this.#durableSequence) return undefined
    if (this.#failed !== undefined) return this.#failed
    if (this.#next !== undefined) return this.#next
    if (this.#running === undefined) return this.#begin()
    this.#next = this.#running.then(() => this.#begin())
    return this.#next
  }

  /** Resolves when no sync runs. Never rejects. */
  async idle(): Promise<void> {
    for (let sync = this.#running; sync !== undefined; sync = this.#next ?? this.#running) await sync.catch(() => {})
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
        // Never tried again: the kernel reports a lost write once, and the next sync would succeed without it.
        this.#failed = Promise.reject(error)
        this.#failed.catch(() => {})
        throw error
      },
    )
    return this.#running
  }
}

/**
 * Syncs what is committed in these segments, the oldest first: a crash in between loses the end of the log, and leaves
 * no hole. `retain` keeps the file of a segment open until the returned function is called.
 */
export async function syncSegments<S extends SegmentWriter>(
  live: LiveFiles,
  segments: readonly S[],
  retain: (segment: S) => () => void,
): Promise<void> {
  const unsynced = segments.filter(({ syncedEnd, committedEnd }) => syncedEnd < committedEnd)
  const releases = unsynced.map(retain)
  try {
    // First the manifest: records that left the log are lost until it says on disk where they are now.
    await live.sync()
    for (const segment of unsynced) {
      const { committedEnd } = segment
      if (segment.syncedEnd >= committedEnd) continue
      await segment.file.syncLater()
      if (segment.syncedEnd < committedEnd) segment.markSynced(committedEnd)
    }
    // The sync of a removed file succeeds too.
    live.manifest.checkLog()
  } finally {
    for (const release of releases) release()
  }
}
