/**
 * Everything that the engine needs of a file system. There are implementations for Node's files, mapped or not; and for
 * tests one that can lose whatever was not synced, and one whose calls fail on demand.
 *
 * Every error is a `CaskadeError` that names the file: `CASKADE_DISK_FULL` (ENOSPC, EDQUOT), `CASKADE_EXHAUSTED` (no
 * free file descriptor), `CASKADE_CORRUPTION` (EIO of a read), or `CASKADE_IO`.
 * Reads and writes are complete or throw. Only calls that wait for the disk are
 * asynchronous.
 */
export interface Storage {
  /** Files are mapped; otherwise read and written with pread and pwrite, with the same results. */
  readonly mapped: boolean
  /** Present if this storage encrypts: the one that has the files as they are on disk. */
  readonly encryptedOn?: Storage
  /** The same files, not mapped. Unreadable sectors read as bytes that match no checksum, so the rest can be saved. */
  salvaging?(): Storage
  /** The first `coldBytes` of the file may have to come from the disk, and may be evicted to get huge pages. */
  pageLoader?(path: string, target: MappedPages, coldBytes: number): PageLoader | undefined
  /** Creates the directory (mode 0700) and its missing parents, and syncs their names. False: it exists already. */
  makeDirectory(path: string): boolean
  /** Does nothing if there is none, or if it is not empty. */
  removeDirectory(path: string): void
  /**
   * Bytes of the file system that a directory is on: all of them, and those that can still be written. `Infinity`:
   * unknown. Never throws.
   */
  space(directory: string): DiskBytes
  readonly witnesses: Witnesses
  /**
   * Stands for the file that has this name now, and differs for one that takes its place. `undefined`: there is none, or
   * no such directory.
   */
  identify(path: string): string | undefined
  /** Calls `run` about once a second, until the returned function is called. That keeps no program alive. */
  everySecond(run: () => void): () => void
  /** Names in a directory, sorted. */
  list(directory: string): string[]
  /** Bytes of a file, `undefined` when there is none. */
  size(path: string): number | undefined
  /** Does nothing if there is none. */
  remove(path: string): void
  /** The same, off this thread: a large file takes the kernel some milliseconds. */
  removeLater(path: string): Promise<void>
  rename(from: string, to: string): void
  /**
   * Makes a hard link. False: not possible here (another file system, or one without links). `to` must not exist.
   */
  link(from: string, to: string): boolean
  /** fdatasync of a file, through a descriptor of its own. Does nothing if there is none. */
  syncFile(path: string): void
  /** After it, creations, renames and removals in the directory survive a power cut. */
  syncDirectory(directory: string): void
  /**
   * Locks a file and its directory, at most until the process ends. Throws `LockedError` with the owner's pid. A `shared`
   * lock excludes only exclusive ones. It does not create the file.
   */
  lock(path: string, mode: LockMode): StorageLock
  /** Creates a file (mode 0600; it must not exist) to be written once, front to back. */
  create(path: string): AppendFile
  /** Opens a whole file for appending after its first `length` bytes; what follows them is cut off. */
  append(path: string, length: number): AppendFile
  /** Opens a file that no longer changes. It is mapped if the storage maps files, unless `mapped` is false. */
  open(path: string, mapped?: boolean): ReadFile
  /**
   * Creates a segment of `capacity` zeros with disk space for the first `allocated` bytes. Without `allocated` there
   * is space for all, and the caller writes it in one go and syncs once: it may use huge pages. A full disk throws
   * here or in `SegmentFile.allocate`; it never ends the process by SIGBUS. For that, a segment on a copy-on-write
   * file system is not mapped.
   */
  createSegment(path: string, capacity: number, allocated?: number): SegmentFile
  /**
   * Opens an existing segment for writing, with disk space for its first `allocated` bytes. The first `alreadyAllocated` bytes
   * (default 0) have theirs already. If the file is not mapped, `bytes` does not have its earlier content.
   */
  resumeSegment(path: string, allocated: number, alreadyAllocated?: number): SegmentFile
  /** Opens an existing segment for reading at its full size, for recovery. `loads` false: only to sync it. */
  openSegment(path: string, loads?: boolean): SegmentFile
}

/**
 * Numbers that outlive their process, but lie on no disk. A log keeps its end in one. So the next process can compare, and
 * need not trust that the system has kept what was not synced.
 */
export interface Witnesses {
  /** `undefined`: this system has none. */
  create(): Witness | undefined
  /** The value that was set last. `undefined`: the witness is gone, for example with a restart of the machine. */
  read(id: string): number | undefined
  remove(id: string): void
}

export interface Witness {
  readonly id: string
  set(value: number): void
  close(): void
}

export interface DiskBytes {
  total: number
  free: number
}

export type LockMode = 'exclusive' | 'shared'

export interface StorageLock {
  release(): void
}

export interface AppendFile {
  readonly path: string
  readonly length: number
  append(bytes: Uint8Array): void
  /**
   * fdatasync, which blocks. After an error the caller must not try again: the kernel reports a lost write only once.
   */
  sync(): void
  /** The same, off this thread. */
  syncLater(): Promise<void>
  close(): void
}

/** The addresses of a mapped file, as plain data for another thread. The file must stay open while they are used. */
export interface MappedPages {
  readonly address: number
  readonly length: number
}

/** Takes the page faults of another thread's mapping, front to back. It needs Linux 5.14, and does nothing elsewhere. */
export interface PageLoader {
  /** Loads the next few pages, and returns the offset of their end. */
  loadNext(): number
  /** The disk could not read a page. No later ones are loaded. */
  readonly hasFailed: boolean
  close(): void
}

export interface ReadFile {
  readonly path: string
  readonly size: number
  /**
   * The whole file, if it is mapped. Valid until `close`; never returned to a caller of the engine. Its `buffer` may have other
   * files too: mind `byteOffset`, and post no part of it to a thread, which would copy them all.
   */
  readonly mapping: Uint8Array | undefined
  /** Copies `length` bytes from `offset` to `target[start]`; throws when the file is shorter. */
  read(target: Uint8Array, start: number, length: number, offset: number): void
  /** The same, off this thread. */
  readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void>
  /**
   * Of a file that is not mapped: as `read`, but false if it would wait for the disk. Absent, as `isResident`: the storage
   * has no disk.
   */
  readNow?(target: Uint8Array, start: number, length: number, offset: number): boolean
  /** Of a mapped file: whether these bytes are in memory. */
  isResident?(offset: number, length: number): boolean
  /**
   * Of a mapped file. False: the disk cannot read these bytes, and touching them would end the process by SIGBUS. It loads
   * each page once, and then trusts it.
   */
  isReadable?(offset: number, length: number): boolean
  /** The same by a read in another thread, also for pages that are trusted. */
  isReadableLater?(offset: number, length: number): Promise<boolean>
  /** Of a mapped file: see `Storage.pageLoader`. */
  readonly pages?: MappedPages
  /** Makes `isReadable` trust all pages, because another thread has loaded them, or none. */
  setLoaded?(isLoaded: boolean): void
  /** Of an encrypted file: whether some of these bytes had a wrong tag when they were last read. */
  isForged?(offset: number, length: number): boolean
  /** Gives the kernel a hint; does nothing where that is not possible. */
  advise(offset: number, length: number, advice: 'will-need' | 'random' | 'sequential' | 'dont-need'): void
  close(): void
}

/** The active part of the log: a buffer whose committed bytes survive the death of the process. */
export interface SegmentFile {
  readonly path: string
  readonly capacity: number
  /** `capacity` bytes: the mapping itself, or a buffer that `commit` writes from. Valid until `close`. */
  readonly bytes: Uint8Array
  /** There is disk space for the bytes before it, so they may be written. */
  readonly allocated: number
  /** Raises `allocated` to at least `end`, which is at most `capacity`. A full disk throws, and nothing has changed. */
  allocate(end: number): void
  /**
   * Afterwards `bytes[start, end)` survives the death of the process. If the file is mapped, that needs no call;
   * otherwise it is a pwrite.
   */
  commit(start: number, end: number): void
  /**
   * It has been synced while a huge page was being written, and each further sync would write all of that page again. A
   * new segment has small pages until it is written for a while without a sync.
   */
  readonly isSlowToSync?: boolean
  /** fdatasync of everything committed, off this thread. Errors are reported once: the caller must not retry. */
  syncLater(): Promise<void>
  /** The same, blocking. */
  sync(): void
  /**
   * Releases some memory pages of `bytes[0, end)`, which is complete and will be closed soon. Unmapping a MiB takes
   * the kernel 0.1 ms, so this spreads the work. The bytes can still be read. False: `close` releases the rest.
   */
  releasePages(end: number): boolean
  close(): void
}
