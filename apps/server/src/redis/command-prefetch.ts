import type { CommandStore } from '@caskade/cluster'
import { copyBytes, databasePrefixes } from '@caskade/engine'
import { batchReadsOf, type FoundValue, keysPerPrefetch, reads } from '@caskade/engine/internal'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import { type Command, hasArity } from './command.js'
import { overwrites } from './command-request.js'
import { foundBytesMax } from './reply-writer.js'

/*
 * Key prefetching for Redis commands. The store looks up several keys faster if it knows them in advance: see
 * `Store.prefetch`. A pipeline prefetches the first key of each command. A command with a key list prefetches that list
 * itself when it runs.
 */

class KeyBounds {
  count = 0
  readonly bounds = new Int32Array(2 * keysPerPrefetch)

  /** Adds a key, and returns its position, or -1 if there are too many. */
  add(start: number, end: number): number {
    if (this.count === keysPerPrefetch) return -1
    this.bounds[2 * this.count] = start
    this.bounds[2 * this.count + 1] = end
    return this.count++
  }
}

/** Returns the number of keys of a command with a key list, such as MGET or DEL, or 0 for other commands. */
export const keyListLength = ({ firstKey, lastKey, keyStep }: Command, args: CommandArguments): number =>
  lastKey < 0 && keyStep === 1 ? args.count + lastKey + 1 - firstKey : 0

const listedKeys = new KeyBounds()

/** Prefetches the keys in the arguments from `first` to `end` (exclusive), up to `keysPerPrefetch` keys. */
export function prefetchArguments(store: CommandStore, args: CommandArguments, first: number, end: number): void {
  listedKeys.count = 0
  for (let i = first; i < Math.min(end, first + keysPerPrefetch); i++) listedKeys.add(args.start(i), args.end(i))
  store.prefetch?.(args.bytes, listedKeys.bounds, listedKeys.count)
}

/**
 * Prefetches the keys of a command such as MGET, `keysPerPrefetch` at a time. Call it before reading each key, with
 * that key's argument `index`. It acts only at the first key of each batch, and skips the first batch, which
 * `runInDatabase` has already prefetched. The keys must begin at argument 1.
 */
export function prefetchLaterKeys(store: CommandStore, args: CommandArguments, index: number, end: number): void {
  if (index > 1 && index % keysPerPrefetch === 1) prefetchArguments(store, args, index, end)
}

/**
 * Collects the first keys of pipelined commands, and prefetches them together. Skips commands whose buffer or database
 * differs from that of the first command.
 */
export class PipelinePrefetch {
  readonly #read = new KeyBounds()
  /** Keys that commands overwrite without reading. Prefetching them touches only the index of the active memtable. */
  readonly #written = new KeyBounds()
  /** Copies of the keys of a database other than 0, with its prefix. */
  readonly #prefixed = Buffer.allocUnsafeSlow(keysPerPrefetch * 512)
  #prefixedEnd = 0
  #source: Uint8Array | undefined
  #database = 0
  /** How many of the keys in `#read` are for plain reads. */
  #plainCount = 0

  /**
   * Adds the command's first key. The caller must have checked `hasFirstKey`. Returns the position that `valueAt` takes,
   * or -1 if the key is not looked up.
   */
  add(store: CommandStore, command: Command, args: CommandArguments, database: number): number {
    if (keyListLength(command, args) > 1) return -1
    if (this.#source === undefined) {
      this.#source = args.bytes
      this.#database = database
    } else if (args.bytes !== this.#source || database !== this.#database) return -1
    const index = command.firstKey
    const isBlind =
      command.isWrite &&
      (command.recordSpec?.isBlind(args) ?? overwrites(command, args, index)) &&
      store.loader?.isIndexed(args.bytes, args.start(index), args.end(index)) !== true
    let start = args.start(index)
    let end = args.end(index)
    if (database !== 0) {
      const prefix = databasePrefixes[database]!
      const at = this.#prefixedEnd
      if (at + prefix.length + end - start > this.#prefixed.length) return -1
      end = copyBytes(args.bytes, start, end, this.#prefixed, copyBytes(prefix, 0, prefix.length, this.#prefixed, at))
      start = at
      this.#prefixedEnd = end
    }
    if (command.isPlainRead) this.#plainCount++
    if (!isBlind) return this.#read.add(start, end)
    this.#written.add(start, end)
    return -1
  }

  /**
   * Prefetches the collected keys. `writesAtOnce` says whether writes go to the store immediately. It is false at a
   * leader, where they wait for the commit. Keys that are only overwritten are prefetched only if it is true.
   */
  run(store: CommandStore, writesAtOnce: boolean): void {
    if (this.#source === undefined) return
    const source = this.#database === 0 ? this.#source : this.#prefixed
    const read = this.#read
    const written = this.#written
    if (writesAtOnce && written.count > 1) store.prefetch?.(source, written.bounds, written.count, true)
    const before = reads.arePlain
    // Only plain reads may use the hash indexes and the row cache, so the majority decides how the keys are looked up.
    reads.arePlain = 2 * this.#plainCount >= read.count
    if (read.count > 0) store.prefetch?.(source, read.bounds, read.count)
    reads.arePlain = before
    read.count = 0
    written.count = 0
    this.#plainCount = 0
    this.#prefixedEnd = 0
    this.#source = undefined
  }

  /** Reads the key for which `add` has returned `position`. `args` are its command's. See `BatchReads`. */
  valueAt(store: CommandStore, args: CommandArguments, position: number): FoundValue | 'absent' | 'unknown' {
    const source = this.#database === 0 ? args.bytes : this.#prefixed
    const before = reads.arePlain
    reads.arePlain = true
    try {
      return batchReadsOf(store)?.readPrefetched(source, this.#read.bounds, position, foundBytesMax) ?? 'unknown'
    } finally {
      reads.arePlain = before
    }
  }
}

/** Whether the argument `command.firstKey` exists and is a key. */
export const hasFirstKey = (command: Command | undefined, args: CommandArguments): command is Command =>
  command?.runOnKeys !== undefined &&
  command.firstKey > 0 &&
  command.firstKey < args.count &&
  hasArity(command, args.count)
