import { basename, dirname } from 'node:path'
import { CaskadeError, LockedError } from '../errors/errors.js'
import { endOfFile } from '../io/descriptor.js'
import type { AppendFile, DiskBytes, LockMode, ReadFile, SegmentFile, Storage, StorageLock } from '../io/storage.js'
import { storageError } from '../io/storage-error.js'
import { reserveName } from '../manifest/file-names.js'
import { PowerCutFile } from './power-cut-file.js'
import { SeededRandom } from './seeded-random.js'

type Entries = Map<string, PowerCutFile>

/** A change to a directory. Until the directory is synced, a power loss may undo the change. */
type DirectoryChange =
  | { type: 'enter'; name: string; file: PowerCutFile }
  | { type: 'remove'; name: string }
  | { type: 'rename'; from: string; to: string; file: PowerCutFile }

function applyChange(entries: Entries, change: DirectoryChange): void {
  if (change.type === 'rename') entries.delete(change.from)
  if (change.type === 'remove') entries.delete(change.name)
  else entries.set(change.type === 'rename' ? change.to : change.name, change.file)
}

class Directory {
  readonly entries: Entries
  readonly durable: Entries
  readonly pending: DirectoryChange[] = []

  constructor(entries: Entries = new Map(), durable: Entries = new Map()) {
    this.entries = entries
    this.durable = durable
  }

  change(change: DirectoryChange): void {
    applyChange(this.entries, change)
    this.pending.push(change)
  }

  sync(): void {
    for (const change of this.pending.splice(0)) applyChange(this.durable, change)
  }
}

export interface PowerCutOptions {
  /**
   * Whether files are memory-mapped, so that bytes stored in a segment reach its file immediately, without `commit`.
   */
  mapped: boolean
  /** Called after every operation that modifies the storage. Crash tests use it as their crash point. */
  onChange?: (operation: string, path: string) => void
  /** Schedules the completion of `syncLater` and `readLater`. By default they complete in the next microtask. */
  later?: (run: () => void) => void
}

/**
 * Counter for the ids of simulated "witnesses": shared memory cells in which a log keeps its end position, so that the
 * next process can detect lost writes. It is global, so that ids are unique even across cloned disks.
 */
let witnessCount = 0

/**
 * An in-memory `Storage` for crash tests, like Pebble's crashable in-memory file system. It tracks which pages and
 * directory entries are synced. `processCrashClone` and `crashClone` return the disk that the next process would find
 * after a crash or a power loss, and the original remains usable.
 */
export class PowerCutStorage implements Storage {
  readonly mapped: boolean
  /** Number of files that are currently open. */
  openFiles = 0
  /** Maximum number of open files. Opening another one fails with `EMFILE`. */
  openFilesMax = Infinity
  /** Size of the disk. */
  totalBytes = Infinity
  onChange: (operation: string, path: string) => void
  later: (run: () => void) => void
  readonly #directories: Map<string, Directory>
  /**
   * Simulated shared memory, by cell id. Each cell (a "witness") holds a log's end position, so that the next process
   * can detect lost writes.
   */
  readonly #witnessed: Map<string, number>
  /** The locked paths, each with its number of shared locks, or 0 for an exclusive lock. */
  readonly #locked = new Map<string, number>()
  readonly #identities = new WeakMap<PowerCutFile, string>()
  #identified = 0
  readonly #timers = new Set<{ run: () => void; atExit: (() => void) | undefined }>()

  constructor(
    options: PowerCutOptions,
    directories: Map<string, Directory> = new Map(),
    witnessed: Iterable<[string, number]> = [],
  ) {
    this.#witnessed = new Map(witnessed)
    this.mapped = options.mapped
    this.onChange = options.onChange ?? (() => {})
    this.later = options.later ?? queueMicrotask
    this.#directories = directories
  }

  /** Returns the disk as it would be after a process crash: all files keep their current content. */
  processCrashClone(): PowerCutStorage {
    const clones = new Map<PowerCutFile, PowerCutFile>()
    const cloneOf = (file: PowerCutFile) => {
      const clone = clones.get(file) ?? file.processClone()
      clones.set(file, clone)
      return clone
    }
    const all = (entries: Entries) => new Map([...entries].map(([name, file]) => [name, cloneOf(file)]))
    const directories = new Map<string, Directory>()
    for (const [path, { entries, durable, pending }] of this.#directories) {
      const clone = new Directory(all(entries), all(durable))
      clone.pending.push(
        ...pending.map((change) => (change.type === 'remove' ? change : { ...change, file: cloneOf(change.file) })),
      )
      directories.set(path, clone)
    }
    return new PowerCutStorage({ mapped: this.mapped }, directories, this.#witnessed)
  }

  /**
   * Returns the disk as it would be after a power loss. Each unsynced page and directory change survives with
   * probability `p`. With `isSameBoot`, only the file system fails and the machine keeps running. The shared memory in
   * which each log records its end position then survives.
   */
  crashClone(p: number, seed: number, isSameBoot = false): PowerCutStorage {
    const random = new SeededRandom(seed)
    const directories = new Map<string, Directory>()
    const clones = new Map<PowerCutFile, PowerCutFile>()
    const cloneOf = (file: PowerCutFile) => {
      const clone = clones.get(file) ?? file.powerCutClone(p, random)
      clones.set(file, clone)
      return clone
    }
    for (const [path, { durable, pending }] of this.#directories) {
      const surviving: Entries = new Map(durable)
      for (const change of pending) if (random.chance(p)) applyChange(surviving, change)
      const files = [...surviving].map(([name, file]) => [name, cloneOf(file)] as const)
      directories.set(path, new Directory(new Map(files), new Map(files)))
    }
    return new PowerCutStorage({ mapped: this.mapped }, directories, isSameBoot ? this.#witnessed : [])
  }

  /** Returns the file's bytes without copying, so that tests can corrupt them. */
  contentOf(path: string): Uint8Array {
    return this.#file('read', path).content
  }

  /** Creates or replaces a file. It counts as synced. */
  putFile(path: string, content: Uint8Array): void {
    const file = new PowerCutFile(content.slice(), content.slice())
    this.#directory('place', path).entries.set(basename(path), file)
    this.#directory('place', path).durable.set(basename(path), file)
  }

  makeDirectory(path: string): boolean {
    if (this.#directories.has(path)) return false
    // Fail if the parent is a file or, as on Linux, `/proc`.
    const parent = dirname(path)
    if (parent === '/proc' || this.#directories.get(dirname(parent))?.entries.has(basename(parent)))
      throw failure('create', path, 'ENOTDIR', 'not a directory')
    this.#directories.set(path, new Directory())
    this.onChange('makeDirectory', path)
    return true
  }

  removeDirectory(path: string): void {
    if (this.#directories.get(path)?.entries.size !== 0) return
    this.#directories.delete(path)
    this.onChange('removeDirectory', path)
  }

  space(): DiskBytes {
    const total = this.totalBytes
    return { total, free: total === Infinity ? total : Math.max(total - this.usedBytes, 0) }
  }

  get usedBytes(): number {
    const files = new Set([...this.#directories.values()].flatMap(({ entries }) => [...entries.values()]))
    return [...files].reduce((sum, { diskBytes }) => sum + diskBytes, 0)
  }

  /** Throws `ENOSPC` unless the disk has `bytes` of free space. */
  checkSpace(operation: string, path: string, bytes: number): void {
    if (bytes > this.space().free) throw failure(operation, path, 'ENOSPC', 'no space left on device')
  }

  allocate(path: string, file: PowerCutFile, end: number): void {
    if (end <= file.allocated) return
    this.checkSpace('allocate space for', path, end - file.allocated)
    file.allocated = end
  }

  #admitOpen(operation: string, path: string): void {
    if (this.openFiles >= this.openFilesMax) throw failure(operation, path, 'EMFILE', 'too many open files')
  }

  readonly witnesses: Storage['witnesses'] = {
    create: () => {
      const id = `witness ${String(++witnessCount).padStart(9, '0')}`
      return { id, set: (value) => void this.#witnessed.set(id, value), close() {} }
    },
    read: (id) => this.#witnessed.get(id),
    remove: (id) => void this.#witnessed.delete(id),
  }

  identify(path: string): string | undefined {
    const file = this.#directories.get(dirname(path))?.entries.get(basename(path))
    if (file !== undefined && !this.#identities.has(file)) this.#identities.set(file, `file ${++this.#identified}`)
    return file && this.#identities.get(file)
  }

  every(_intervalMs: number, run: () => void, atExit?: () => void): () => void {
    const timer = { run, atExit }
    this.#timers.add(timer)
    return () => this.#timers.delete(timer)
  }

  /** Runs the callbacks registered with `every` once, whatever their intervals. */
  passSecond(): void {
    for (const { run } of [...this.#timers]) run()
  }

  /** Runs the callbacks that an exit of the process would. */
  exit(): void {
    for (const { atExit } of this.#timers) atExit?.()
  }

  list(directory: string): string[] {
    return [...this.#directory('list', directory, directory).entries.keys()].sort()
  }

  size(path: string): number | undefined {
    return this.#directory('examine', path).entries.get(basename(path))?.content.length
  }

  remove(path: string): void {
    const directory = this.#directory('remove', path)
    if (!directory.entries.has(basename(path))) return
    directory.change({ type: 'remove', name: basename(path) })
    this.onChange('remove', path)
  }

  async removeLater(path: string): Promise<void> {
    this.remove(path)
  }

  rename(from: string, to: string): void {
    const file = this.#file('rename', from)
    this.#directory('rename', to).change({ type: 'rename', from: basename(from), to: basename(to), file })
    this.onChange('rename', to)
  }

  link(from: string, to: string): boolean {
    const file = this.#file('link', from)
    this.#refuseExisting('link', to)
    this.#directory('link', to).change({ type: 'enter', name: basename(to), file })
    this.onChange('link', to)
    return true
  }

  syncFile(path: string): void {
    if (this.size(path) === undefined) return
    this.#file('sync', path).beginSync()()
    this.onChange('sync', path)
  }

  syncDirectory(directory: string): void {
    this.#directory('sync', directory, directory).sync()
    this.onChange('syncDirectory', directory)
  }

  async syncDirectoryLater(directory: string): Promise<void> {
    this.syncDirectory(directory)
  }

  lock(path: string, mode: LockMode): StorageLock {
    const readers = this.#locked.get(path)
    if (readers !== undefined && (readers === 0 || mode === 'exclusive'))
      throw new LockedError(dirname(path), process.pid)
    this.#locked.set(path, mode === 'exclusive' ? 0 : (readers ?? 0) + 1)
    let isLocked = true
    const release = () => {
      const left = (this.#locked.get(path) ?? 0) - 1
      if (isLocked && left > 0) this.#locked.set(path, left)
      else if (isLocked) this.#locked.delete(path)
      isLocked = false
    }
    return { release }
  }

  create(path: string): AppendFile {
    this.#admitOpen('create', path)
    const file = this.#createFile(path)
    this.onChange('create', path)
    return new PowerCutAppendFile(this, path, file, 0)
  }

  append(path: string, length: number): AppendFile {
    this.#admitOpen('open', path)
    const file = this.#file('open', path)
    if (file.content.length < length)
      throw storageError(
        'append to',
        path,
        new Error(`it has ${file.content.length} bytes instead of at least ${length}`),
      )
    file.resize(length)
    file.allocated = Infinity
    this.onChange('truncate', path)
    return new PowerCutAppendFile(this, path, file, length)
  }

  open(path: string, mapped = true): ReadFile {
    this.#admitOpen('open', path)
    return new PowerCutReadFile(this, path, this.#file('open', path), mapped && this.mapped)
  }

  createSegment(path: string, capacity: number, allocated = capacity): SegmentFile {
    if (!Number.isSafeInteger(capacity) || capacity < 1)
      throw new RangeError(`capacity must be 1 or more, not ${capacity}`)
    this.#admitOpen('create', path)
    this.checkSpace('create', path, allocated)
    const file = this.#createFile(path)
    file.allocated = allocated
    file.resize(capacity)
    // The reserve file, which holds back space for when the disk is full, contains only zeros. Let cloned disks share
    // its bytes instead of copying them, since it is larger than all other files of a small store together.
    file.isBlank = basename(path) === reserveName
    this.onChange('createSegment', path)
    return new PowerCutSegmentFile(this, path, file, this.mapped ? file.content : new Uint8Array(capacity), allocated)
  }

  resumeSegment(path: string, allocated: number): SegmentFile {
    this.#admitOpen('open', path)
    const file = this.#file('open', path)
    this.allocate(path, file, allocated)
    const bytes = this.mapped ? file.content : new Uint8Array(file.content.length)
    return new PowerCutSegmentFile(this, path, file, bytes, allocated)
  }

  openSegment(path: string): SegmentFile {
    this.#admitOpen('open', path)
    const file = this.#file('open', path)
    return new PowerCutSegmentFile(this, path, file, this.mapped ? file.content : file.content.slice(), 0)
  }

  #directory(operation: string, path: string, directory = dirname(path)): Directory {
    const found = this.#directories.get(directory)
    if (found === undefined) throw missing(operation, path)
    return found
  }

  #file(operation: string, path: string): PowerCutFile {
    const file = this.#directory(operation, path).entries.get(basename(path))
    if (file === undefined) throw missing(operation, path)
    return file
  }

  #refuseExisting(operation: string, path: string): void {
    if (this.#directory(operation, path).entries.has(basename(path)))
      throw failure(operation, path, 'EEXIST', 'file already exists')
  }

  #createFile(path: string): PowerCutFile {
    this.#refuseExisting('create', path)
    const file = new PowerCutFile()
    this.#directory('create', path).change({ type: 'enter', name: basename(path), file })
    return file
  }
}

class OpenFile {
  readonly path: string
  protected readonly storage: PowerCutStorage
  protected readonly file: PowerCutFile
  #open = true

  constructor(storage: PowerCutStorage, path: string, file: PowerCutFile) {
    this.storage = storage
    this.path = path
    this.file = file
    storage.openFiles++
  }

  get isOpen(): boolean {
    return this.#open
  }

  protected check(): void {
    if (!this.#open) throw new CaskadeError('CASKADE_CLOSED', `${this.path} is closed`)
  }

  sync(): void {
    this.check()
    this.file.beginSync()()
    this.storage.onChange('sync', this.path)
  }

  async syncLater(): Promise<void> {
    this.check()
    const finish = this.file.beginSync()
    await new Promise<void>((resolve) => this.storage.later(resolve))
    finish()
    this.storage.onChange('sync', this.path)
  }

  close(): void {
    if (this.#open) this.storage.openFiles--
    this.#open = false
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

class PowerCutAppendFile extends OpenFile implements AppendFile {
  length: number

  constructor(storage: PowerCutStorage, path: string, file: PowerCutFile, length: number) {
    super(storage, path, file)
    this.length = length
  }

  append(bytes: Uint8Array): void {
    this.check()
    this.storage.checkSpace('append to', this.path, bytes.length)
    this.file.write(bytes, this.length)
    this.length += bytes.length
    this.storage.onChange('append', this.path)
  }
}

class PowerCutReadFile extends OpenFile implements ReadFile {
  readonly #mapped: boolean

  constructor(storage: PowerCutStorage, path: string, file: PowerCutFile, mapped: boolean) {
    super(storage, path, file)
    this.#mapped = mapped
  }

  get size(): number {
    return this.file.content.length
  }

  get mapping(): Uint8Array | undefined {
    return this.isOpen && this.#mapped && this.size > 0 ? this.file.content : undefined
  }

  read(target: Uint8Array, start: number, length: number, offset: number): void {
    this.check()
    if (offset + length > this.size) throw endOfFile(this.path, offset, length, this.size)
    target.set(this.file.content.subarray(offset, offset + length), start)
  }

  async readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void> {
    await new Promise<void>((resolve) => this.storage.later(resolve))
    this.read(target, start, length, offset)
  }

  advise(): void {}
}

class PowerCutSegmentFile extends OpenFile implements SegmentFile {
  readonly capacity: number
  readonly #bytes: Uint8Array
  /** Number of bytes that have disk space allocated, or 0 if the file is open read-only. */
  allocated: number

  constructor(storage: PowerCutStorage, path: string, file: PowerCutFile, bytes: Uint8Array, allocated: number) {
    super(storage, path, file)
    this.capacity = bytes.length
    this.#bytes = bytes
    this.allocated = allocated
  }

  get bytes(): Uint8Array {
    this.check()
    return this.#bytes
  }

  allocate(end: number): void {
    if (this.allocated === 0) throw new TypeError(`${this.path} was opened for reading`)
    this.check()
    this.storage.allocate(this.path, this.file, end)
    this.allocated = Math.max(this.allocated, end)
    this.storage.onChange('allocate', this.path)
  }

  commit(start: number, end: number): void {
    if (this.allocated === 0) throw new TypeError(`${this.path} was opened for reading`)
    this.check()
    if (end > this.allocated)
      throw new Error(`${this.path} was written to ${end}, but has space only up to ${this.allocated}: a SIGBUS`)
    if (!this.storage.mapped) this.file.write(this.#bytes.subarray(start, end), start)
    this.storage.onChange('commit', this.path)
  }

  releasePages(): boolean {
    return false
  }
}

const failure = (operation: string, path: string, code: string, text: string): Error =>
  storageError(operation, path, Object.assign(new Error(`${code}: ${text}`), { code }))

const missing = (operation: string, path: string) => failure(operation, path, 'ENOENT', 'no such file or directory')
