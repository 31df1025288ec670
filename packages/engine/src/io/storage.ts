/**
 * The engine's file system interface, like RocksDB's `Env`. Stores and record logs do their file I/O through it. The
 * implementations are the real file system (mapped or not), an encrypting wrapper, and two for tests, which simulate
 * power loss and inject faults.
 *
 * Every error is a `CaskadeError` that names the file: `CASKADE_DISK_FULL` (ENOSPC, EDQUOT), `CASKADE_EXHAUSTED` (no
 * free file descriptor), `CASKADE_CORRUPTION` (EIO on a read), or `CASKADE_IO`. Reads and writes either transfer all
 * bytes or throw. Only calls that wait for the disk are asynchronous.
 */
export interface Storage {
  /** Whether files are memory-mapped. Otherwise they are accessed with pread and pwrite, with the same results. */
  readonly mapped: boolean
  /** The underlying storage, which exposes the ciphertext. Present only if this storage encrypts. */
  readonly encryptedOn?: Storage
  /**
   * Returns an unmapped view of the same files for repair. Unreadable sectors read as bytes that fail every checksum,
   * so the rest of a file can be salvaged.
   */
  salvaging?(): Storage
  /**
   * Creates a loader that prefaults the mapping `target`. `coldBytes` is the length of the file's prefix that may not
   * be in the page cache yet. The loader may evict cached pages of that prefix, in order to reload them as huge pages.
   */
  pageLoader?(path: string, target: MappedPages, coldBytes: number): PageLoader | undefined
  /**
   * Creates a directory (mode 0700) and its missing parents, and fsyncs their directory entries. Returns `false` if it
   * already exists.
   */
  makeDirectory(path: string): boolean
  /** Removes a directory. Does nothing if it is missing or not empty. */
  removeDirectory(path: string): void
  /**
   * Returns the total and available bytes of the directory's file system, or `Infinity` if they are unknown. Never
   * throws.
   */
  space(directory: string): DiskBytes
  readonly witnesses: Witnesses
  /** Tells how long the machine has been running, by which a later process knows how much time has passed. */
  readonly bootTime?: (() => BootTime | undefined) | undefined
  /**
   * Returns an identity, such as the inode, that changes if the file at `path` is replaced. Returns `undefined` if the
   * file or its directory does not exist.
   */
  identify(path: string): string | undefined
  /**
   * Calls `run` every `intervalMs`, and `atExit` if the process exits, until the returned function is called. The timer
   * does not keep the process alive.
   */
  every(intervalMs: number, run: () => void, atExit?: () => void): () => void
  /** Names in a directory, sorted. */
  list(directory: string): string[]
  /** Returns a file's size in bytes, or `undefined` if it does not exist. */
  size(path: string): number | undefined
  /** Deletes a file. Does nothing if it is missing. */
  remove(path: string): void
  /** Like `remove`, but runs in the thread pool, because deleting a large file takes several milliseconds. */
  removeLater(path: string): Promise<void>
  rename(from: string, to: string): void
  /**
   * Creates a hard link at `to`, which must not exist. Returns `false` if linking is impossible, as across file systems
   * or on one without hard links.
   */
  link(from: string, to: string): boolean
  /** Runs fdatasync on a file through a separate descriptor. Does nothing if the file is missing. */
  syncFile(path: string): void
  /** Fsyncs a directory, so that earlier creations, renames and deletions in it survive a power loss. */
  syncDirectory(directory: string): void
  /** Like `syncDirectory`, but runs in the thread pool. */
  syncDirectoryLater(directory: string): Promise<void>
  /**
   * Locks a file and its directory until the lock is released or the process exits. Throws `LockedError` with the
   * holder's pid. A `shared` lock conflicts only with exclusive locks, and does not create the file.
   */
  lock(path: string, mode: LockMode): StorageLock
  /** Creates an append-only file with mode 0600. The file must not exist. */
  create(path: string): AppendFile
  /** Truncates an existing file to `length` bytes, and opens it for appending. */
  append(path: string, length: number): AppendFile
  /** Opens an immutable file for reading. It is mapped if the storage maps files, unless `mapped` is false. */
  open(path: string, mapped?: boolean): ReadFile
  /**
   * Creates a zero-filled segment of `capacity` bytes, with disk space for the first `allocated` bytes. Omitting
   * `allocated` allocates everything and allows huge pages, for a caller that writes in bulk and syncs once.
   *
   * A full disk throws here or in `SegmentFile.allocate`, and never raises SIGBUS. To ensure that, segments on a
   * copy-on-write file system are not mapped.
   */
  createSegment(path: string, capacity: number, allocated?: number): SegmentFile
  /**
   * Opens an existing segment for writing, and allocates disk space up to `allocated`, skipping the first
   * `alreadyAllocated` bytes (default 0). If the file is not mapped, `bytes` does not contain its existing content.
   */
  resumeSegment(path: string, allocated: number, alreadyAllocated?: number): SegmentFile
  /**
   * Opens an entire existing segment for reading, as during recovery. If `loads` is false, the contents are not mapped
   * or read up front, which suits a caller that only fsyncs the file.
   */
  openSegment(path: string, loads?: boolean): SegmentFile
}

/**
 * Manages witnesses: numbers in shared memory that survive a process crash but not a reboot. A `RecordLog` (a
 * standalone write-ahead log) stores its end position in a witness, and the change history stores timestamps. After a
 * restart, comparing the recovered data with those numbers reveals whether unsynced writes were lost.
 */
export interface Witnesses {
  /**
   * Creates a witness (a shared memory cell for one number), or returns `undefined` if this system does not support
   * that.
   */
  create(): Witness | undefined
  /**
   * Returns the last value stored in the shared-memory cell `id`, or `undefined` if the cell is gone, as after a
   * reboot.
   */
  read(id: string): number | undefined
  remove(id: string): void
}

export interface Witness {
  readonly id: string
  set(value: number): void
  close(): void
}

export interface BootTime {
  /** A nonzero number below 2^32 that differs between machines, and after each reboot. */
  readonly id: number
  readonly uptimeMs: number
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
   * Runs a blocking fdatasync. The caller must not retry after an error, because the kernel reports a lost write only
   * once.
   */
  sync(): void
  /** Like `sync`, but runs in the thread pool. */
  syncLater(): Promise<void>
  close(): void
}

/**
 * The address range at which a file is mapped, as plain data that can be sent to another thread. The file must stay
 * open while any thread uses the range.
 */
export interface MappedPages {
  readonly address: number
  readonly length: number
}

/**
 * Prefaults a mapped file sequentially from a background thread, so that readers of the mapping avoid page faults. It
 * needs Linux 5.14 or later, and does nothing elsewhere.
 */
export interface PageLoader {
  /** Loads the next batch of pages, and returns its end offset. */
  loadNext(): number
  /** Whether a page was unreadable. No further pages are loaded after that. */
  readonly hasFailed: boolean
  close(): void
}

/** Tells which pages of a mapped file are in memory, and loads the others without blocking the thread. */
export interface Residency {
  /** Whether a byte range is in memory. Bytes outside the file, or of a closed one, count as in memory. */
  isResident(offset: number, length: number): boolean
  /**
   * Loads a byte range, and resolves to `false` if the disk cannot read it. With `mayReadAround`, a file of which much
   * has been loaded also requests the neighbouring pages, unless random access is advised.
   */
  load(offset: number, length: number, mayReadAround: boolean): Promise<boolean>
}

export type Advice = 'will-need' | 'normal' | 'random' | 'sequential' | 'dont-need'

export interface ReadFile extends Disposable {
  readonly path: string
  readonly size: number
  /**
   * The file's contents if it is mapped. Valid until `close`, and never exposed outside the engine. Its `buffer` may be
   * shared with other files, so respect `byteOffset`, and never post a view of it to a thread, which would copy all
   * those files. Its first use counts towards V8's next full garbage collection, which a use of `pages` does not.
   */
  readonly mapping: Uint8Array | undefined
  /** Copies `length` bytes from file offset `offset` to `target[start]`. Throws if the file is too short. */
  read(target: Uint8Array, start: number, length: number, offset: number): void
  /** Like `read`, but asynchronous. An unmapped table is read in the thread pool. */
  readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void>
  /**
   * Non-blocking `read` for an unmapped file: returns `false` if it would have to wait for the disk. A storage without
   * a disk has neither this method nor `residency`.
   */
  readNow?(target: Uint8Array, start: number, length: number, offset: number): boolean
  /** Present if the file is mapped. */
  readonly residency?: Residency | undefined
  /**
   * Whether a byte range of a mapped file can be accessed without SIGBUS from an unreadable sector. Each page is loaded
   * once, and assumed readable from then on.
   */
  isReadable?(offset: number, length: number): boolean
  /** Whether `isReadable` has already loaded all pages of a byte range. */
  isLoaded?(offset: number, length: number): boolean
  /** The address range of a mapped file, for `Storage.pageLoader`. */
  readonly pages?: MappedPages
  /**
   * Marks all pages as loaded, after another thread has prefaulted them, or as not loaded. `isReadable` skips loaded
   * pages.
   */
  setLoaded?(isLoaded: boolean): void
  /** Whether any byte in this range of an encrypted file failed authentication when it was last read. */
  isForged?(offset: number, length: number): boolean
  /** Gives the kernel a hint about reads of the file. Does nothing where that is not supported. */
  advise(offset: number, length: number, advice: Advice): void
  close(): void
}

/** A log segment file, exposed as a buffer whose committed bytes survive a process crash. */
export interface SegmentFile {
  readonly path: string
  readonly capacity: number
  /** `capacity` bytes: the mapping itself, or a buffer that `commit` writes from. Valid until `close`. */
  readonly bytes: Uint8Array
  /** Present if `bytes` is a mapping. */
  readonly residency?: Residency | undefined
  /** Offset up to which the file has disk space. Only bytes before it may be written. */
  readonly allocated: number
  /**
   * Raises `allocated` to at least `end`, which must not exceed `capacity`. On a full disk it throws without effect.
   */
  allocate(end: number): void
  /**
   * Makes `bytes[start, end)` survive a process crash. A mapped file needs no system call for this, and any other file
   * needs a pwrite.
   */
  commit(start: number, end: number): void
  /**
   * Whether fsyncs are slow because the writer is filling a huge page, which each fsync writes in full. Set once that
   * page has been fsynced. Switching to a new segment helps, because it uses small pages until it has been written for
   * a while without an fsync.
   */
  readonly isSlowToSync?: boolean
  /**
   * Runs fdatasync on all committed bytes in the thread pool. The caller must not retry after an error, because the
   * kernel reports it only once.
   */
  syncLater(): Promise<void>
  /** Like `syncLater`, but blocks. */
  sync(): void
  /**
   * May write zeros into the allocated space from `end` on, which makes later fsyncs cheaper. Call it after an fsync if
   * the file has nothing after `end`, and will get more. It never throws.
   */
  zeroAhead?(end: number): void
  /**
   * Unmaps the next batch of pages in `bytes[0, end)` of a finished segment. This spreads the cost of closing, which is
   * 0.1 ms per MiB. The bytes remain readable. Returns `false` once the rest can be left to `close`.
   */
  releasePages(end: number): boolean
  close(): void
}
