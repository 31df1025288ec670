import type { CommandStore } from '@caskade/cluster'
import { keysPerPrefetch } from '@caskade/engine/internal'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import { inDatabase } from '../keyspace/key-view.js'
import { type Command, hasArity } from './command.js'
import { overwrites } from './command-request.js'

/*
 * Key prefetching for Redis commands. The store looks up several keys faster if it knows them in advance: see
 * `Store.prefetch`. A pipeline prefetches the first key of each command. A command with a key list prefetches that list
 * itself when it runs.
 */

class KeyBounds {
  count = 0
  readonly bounds = new Int32Array(2 * keysPerPrefetch)

  add(args: CommandArguments, index: number): void {
    if (this.count === keysPerPrefetch) return
    this.bounds[2 * this.count] = args.start(index)
    this.bounds[2 * this.count++ + 1] = args.end(index)
  }
}

/** Returns the number of keys of a command with a key list, such as MGET or DEL, or 0 for other commands. */
export const keyListLength = ({ firstKey, lastKey, keyStep }: Command, args: CommandArguments): number =>
  lastKey < 0 && keyStep === 1 ? args.count + lastKey + 1 - firstKey : 0

const listedKeys = new KeyBounds()

/** Prefetches the keys in the arguments from `first` to `end` (exclusive), up to `keysPerPrefetch` keys. */
export function prefetchArguments(store: CommandStore, args: CommandArguments, first: number, end: number): void {
  listedKeys.count = 0
  for (let i = first; i < Math.min(end, first + keysPerPrefetch); i++) listedKeys.add(args, i)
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
  #source: Uint8Array | undefined
  #database = 0

  /** Adds the command's first key. The caller must have checked `hasFirstKey`. */
  add(store: CommandStore, command: Command, args: CommandArguments, database: number): void {
    if (keyListLength(command, args) > 1) return
    if (this.#source === undefined) {
      this.#source = args.bytes
      this.#database = database
    } else if (args.bytes !== this.#source || database !== this.#database) return
    const index = command.firstKey
    const isBlind =
      command.isWrite &&
      (command.recordSpec?.isBlind(args) ?? overwrites(command, args, index)) &&
      store.loader?.isIndexed(args.bytes, args.start(index), args.end(index)) !== true
    const keys = isBlind ? this.#written : this.#read
    keys.add(args, index)
  }

  /**
   * Prefetches the collected keys. `writesAtOnce` says whether writes go to the store immediately. It is false at a
   * leader, where they wait for the commit. Keys that are only overwritten are prefetched only if it is true.
   */
  run(store: CommandStore, writesAtOnce: boolean): void {
    const source = this.#source
    if (source === undefined) return
    const view = inDatabase(store, this.#database)
    const read = this.#read
    const written = this.#written
    if (writesAtOnce && written.count > 1) view.prefetch?.(source, written.bounds, written.count, true)
    if (read.count > 1) view.prefetch?.(source, read.bounds, read.count)
    read.count = 0
    written.count = 0
    this.#source = undefined
  }
}

/** Whether the argument `command.firstKey` exists and is a key. */
export const hasFirstKey = (command: Command | undefined, args: CommandArguments): command is Command =>
  command?.runOnKeys !== undefined &&
  command.firstKey > 0 &&
  command.firstKey < args.count &&
  hasArity(command, args.count)
