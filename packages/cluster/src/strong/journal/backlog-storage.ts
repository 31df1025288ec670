import type { BacklogChunk, BacklogChunkHeader } from './backlog-format.js'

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
   * Returns whether the log is open for `append`. If not, it is being opened in the background. Throws if opening has
   * failed.
   */
  open(): boolean
  /** Appends a chunk and returns its offset. Offsets increase until `clear`. */
  append(chunk: BacklogChunk): number
  /** Reads a chunk and verifies its checksum. The caller may retain the entries. */
  read(offset: number): BacklogChunk
  /** Returns whether all chunks are fsynced. If not, an fsync is in progress. Throws if the fsync has failed. */
  sync(): boolean
  dropBefore(offset: number): void
  /** Deletes the entire log. Never throws. */
  clear(): void
  /** Size on disk. */
  readonly bytes: number
  /** Returns false if the log has reached its size limit or the disk is nearly full. */
  hasFreeSpace(): boolean
}
