import type { ReadFile } from '../io/storage.js'

/*
 * A non-blocking read is an ordinary synchronous lookup that throws a `DiskMiss` where it would wait for the disk. Its
 * caller, `AsyncReads`, loads the missing bytes and repeats the lookup. A warm read thus searches only once.
 * docs/internals/engine/lsm.md#asynchronous-reads
 */

/** How the current thread's point reads treat data that is not in memory. Only `AsyncReads` changes it. */
export const diskReads = {
  /** If false, a lookup throws a `DiskMiss` instead of waiting for the disk. */
  mayBlock: true,
  /** Whether to ask the system also about mapped pages that were read before, which it may have evicted since. */
  checksLoaded: false,
  /** The ids of the misses for which the running read has already waited. */
  awaited: undefined as ReadonlySet<string> | undefined,
}

/** Thrown by a non-blocking lookup. It is no `Error`, because capturing a stack trace is slow. */
export class DiskMiss {
  /** Names the missing bytes, so that concurrent reads share one load. */
  readonly id: string
  /** Whether this process had the bytes in memory before. */
  readonly wasEvicted: boolean
  /** Loads the bytes. With `mayReadAround`, it may also request their neighbours. */
  readonly load: (mayReadAround: boolean) => Promise<unknown>

  constructor(id: string, wasEvicted: boolean, load: DiskMiss['load']) {
    this.id = id
    this.wasEvicted = wasEvicted
    this.load = load
  }
}

/**
 * Throws a `DiskMiss` for a range of a file, unless the running read has already waited for that range. The caller then
 * does a blocking read, so that a read also ends if its bytes are unreadable, or are evicted again each time.
 */
export function throwMiss(
  path: string,
  offset: number,
  length: number,
  wasEvicted: boolean,
  load: DiskMiss['load'],
): void {
  const id = `${offset}+${length}:${path}`
  if (diskReads.awaited?.has(id) !== true) throw new DiskMiss(id, wasEvicted, load)
}

/** Calls `throwMiss` if a range of a mapped file is not in memory. */
export function requireResident(
  { path, residency }: Pick<ReadFile, 'path' | 'residency'>,
  offset: number,
  length: number,
  wasLoaded: boolean,
): void {
  if (residency?.isResident(offset, length) !== false) return
  throwMiss(path, offset, length, wasLoaded, (mayReadAround) => residency.load(offset, length, mayReadAround))
}
