import { storeErrorCode } from '../../store/store-error.js'
import { type BacklogChunk, type BacklogChunkHeader, headerIn } from './backlog-format.js'
import { type Entry, entryBytes } from './entry.js'
import type { JournalSpan } from './partition-journal.js'

export interface StoredChunk extends BacklogChunkHeader {
  readonly offset: number
}

/**
 * The log in which a node keeps entries for absent replicas. If this log is lost, those replicas need snapshots, but no
 * data is lost.
 */
export interface BacklogStorage {
  /**
   * Returns the chunks that earlier processes wrote, oldest first, or `undefined` while they are still loading. The
   * chunks are returned only once.
   */
  stored(): readonly StoredChunk[] | undefined
  /**
   * Begins to copy these entries from the journal, in chunks of about `chunkBytes`. Corrupt entries are left out. The
   * journal must keep the entries until `copied` has returned the chunks.
   */
  copy(spans: readonly JournalSpan[], chunkBytes: number): void
  /**
   * Returns the chunks of the last `copy` once they are fsynced, and until then `undefined`. Their offsets increase until
   * `clear`. Throws if the copy has failed.
   */
  copied(): readonly StoredChunk[] | undefined
  /** Reads a chunk and verifies its checksum. The caller may retain the entries. */
  read(offset: number): BacklogChunk
  dropBefore(offset: number): void
  /** Deletes the entire log. Never throws. */
  clear(): void
  /** Size on disk. */
  readonly bytes: number
  /** Returns false if the log has reached its size limit or the disk has no room for `addedBytes` more. */
  hasFreeSpace(addedBytes: number): boolean
}

/** Reads a span's entries on this thread, and cuts them into chunks as `BacklogStorage.copy` describes. */
export function* chunksOf(span: JournalSpan, chunkBytes: number): Generator<BacklogChunk> {
  const { offsets } = span
  for (let first = 0; first < offsets.length;) {
    const entries: Entry[] = []
    try {
      for (let bytes = 0; first + entries.length < offsets.length && bytes < chunkBytes;) {
        entries.push(span.storage.read(offsets[first + entries.length]!))
        bytes += entryBytes(entries.at(-1)!)
      }
    } catch (error) {
      if (storeErrorCode(error) !== 'CASKADE_CORRUPTION') throw error
    }
    if (entries.length > 0) yield { ...headerIn(span, first, entries.length), entries }
    first += Math.max(1, entries.length)
  }
}
