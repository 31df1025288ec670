import type { BacklogChunk, BacklogChunkHeader } from './backlog-format.js'

export interface StoredChunk extends BacklogChunkHeader {
  readonly offset: number
}

/** The log in which a node keeps entries for absent replicas. Losing it costs snapshots, but no data. */
export interface BacklogStorage {
  /** The chunks of earlier processes, oldest first, once. `undefined`: they are still being read. */
  stored(): readonly StoredChunk[] | undefined
  /** Whether `append` may be called. If not, the log is being opened. Throws if that has failed. */
  open(): boolean
  /** Returns the place of the chunk. Places rise until `clear`. */
  append(chunk: BacklogChunk): number
  /** Verifies the checksum. The caller may keep the entries. */
  read(offset: number): BacklogChunk
  /** Whether all chunks survive a power cut. If not, a sync is under way. Throws if that has failed. */
  sync(): boolean
  dropBefore(offset: number): void
  /** Removes the whole log. It never throws. */
  clear(): void
  /** Size on disk. */
  readonly bytes: number
  /** False: the log has reached its limit, or the disk is getting full. */
  hasFreeSpace(): boolean
}
