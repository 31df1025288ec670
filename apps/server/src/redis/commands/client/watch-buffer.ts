import { invariant, watchBytesMax, watchedBytes } from '@caskade/engine/internal'
import { keyName } from '../../../keyspace/keys.js'
import type { VersionedChange, Watcher } from './leader-changes.js'

/** Approximate memory of a watcher, without its prefix, and of a reference or an id. */
const [watcherBytes, referenceBytes] = [500, 8]

/** One CASKADE.WATCH. */
export interface BufferedWatcher {
  readonly id: number
  /** Whether the client wants all keys, so that a multi-master bucket under the prefix ends the watcher. */
  readonly isAuto: boolean
  readonly group: WatcherGroup
  /** The number of the first change that it may get, and its group's `addedBytes` before that change. */
  readonly firstChange: number
  readonly startBytes: number
}

/** A connection's watchers of one prefix. All read at the same pace, so the oldest is the furthest behind. */
export class WatcherGroup implements Watcher {
  readonly prefix: Uint8Array
  readonly onChange: Watcher['onChange']
  /** The oldest comes first. */
  readonly watchers = new Set<BufferedWatcher>()
  oldest: BufferedWatcher | undefined
  /** The size of all changes so far, and of those that the oldest watcher has not read. */
  addedBytes = 0
  backlogBytes = 0
  round = -1
  /** Stands after `oldest`. A new iterator would pass all deleted entries again. */
  readonly #younger = this.watchers.values()

  constructor(prefix: Uint8Array, onChange: (group: WatcherGroup, change: VersionedChange, round: number) => void) {
    this.prefix = prefix
    this.onChange = (change, round) => onChange(this, change, round)
  }

  /** The changes of one `round` arrive together, so only those of earlier rounds count. */
  isTooSlowFor(round: number): boolean {
    return round !== this.round && this.backlogBytes > watchBytesMax
  }

  add(watcher: BufferedWatcher): void {
    this.watchers.add(watcher)
    this.oldest ??= this.#younger.next().value
  }

  /** A group that has become empty cannot be used again. */
  delete(watcher: BufferedWatcher): void {
    this.watchers.delete(watcher)
    if (watcher !== this.oldest) return
    this.oldest = this.#younger.next().value
    this.backlogBytes = Math.min(this.backlogBytes, this.addedBytes - (this.oldest?.startBytes ?? this.addedBytes))
  }
}

interface Entry {
  readonly change: VersionedChange
  readonly number: number
  readonly groups: WatcherGroup[]
}

/** A change, once for all watchers of the connection that get it. */
export interface TakenChange {
  readonly change: VersionedChange
  readonly ids: readonly number[]
}

const bytesOfWatcher = (prefix: Uint8Array): number => watcherBytes + 3 * prefix.length
const bytesOf = ({ change, groups }: Entry): number => watchedBytes(change) + referenceBytes * groups.length
const wants = ({ oldest }: WatcherGroup, number: number): boolean =>
  oldest !== undefined && oldest.firstChange <= number
const isWanted = ({ number, groups }: Entry): boolean => groups.some((group) => wants(group, number))

/**
 * The unread changes of one connection's watchers. A change is stored once, and a watcher is only a position, so
 * neither a change nor the removal of a watcher costs time for the other watchers of its prefix.
 */
export class WatchBuffer {
  readonly watchers = new Map<number, BufferedWatcher>()
  readonly groups = new Map<string, WatcherGroup>()
  readonly #onChange: ConstructorParameters<typeof WatcherGroup>[1]
  #entries: Entry[] = []
  #nextChange = 0
  #watchersBytes = 0
  #entriesBytes = 0
  /** An upper bound for the entries that no watcher wants any more. They stay until they are a quarter of all. */
  #garbageBytes = 0

  constructor(onChange: ConstructorParameters<typeof WatcherGroup>[1]) {
    this.#onChange = onChange
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  get bytes(): number {
    return this.#watchersBytes + this.#entriesBytes
  }

  /** `bytes` without those that removed watchers have left. */
  get wantedBytes(): number {
    return this.bytes - this.#garbageBytes
  }

  /** Adds a watcher for all later changes. */
  add(id: number, prefix: Uint8Array, isAuto: boolean): BufferedWatcher {
    const group = this.groups.getOrInsertComputed(keyName(prefix), () => new WatcherGroup(prefix, this.#onChange))
    const watcher = { id, isAuto, group, firstChange: this.#nextChange, startBytes: group.addedBytes }
    group.add(watcher)
    this.watchers.set(id, watcher)
    this.#watchersBytes += bytesOfWatcher(prefix)
    return watcher
  }

  remove(watcher: BufferedWatcher): void {
    const { group } = watcher
    const { backlogBytes } = group
    this.watchers.delete(watcher.id)
    group.delete(watcher)
    if (group.oldest === undefined) this.groups.delete(keyName(group.prefix))
    this.#watchersBytes -= bytesOfWatcher(group.prefix)
    this.#garbageBytes += backlogBytes - group.backlogBytes
    if (this.watchers.size === 0 || 4 * this.#garbageBytes > this.#entriesBytes) this.#dropGarbage()
  }

  #dropGarbage(): void {
    this.#entries = this.#entries.filter(isWanted)
    this.#entriesBytes = this.#entries.reduce((sum, entry) => sum + bytesOf(entry), 0)
    this.#garbageBytes = 0
    invariant(this.watchers.size > 0 || this.bytes === 0, 'a buffer without watchers counts %s bytes', this.bytes)
  }

  /** Stores a change for a group. The groups that get the same change must follow each other. */
  push(group: WatcherGroup, change: VersionedChange, round: number): void {
    const last = this.#entries.at(-1)
    if (last?.change === change) last.groups.push(group)
    else this.#entries.push({ change, number: this.#nextChange++, groups: [group] })
    this.#entriesBytes += referenceBytes + (last?.change === change ? 0 : watchedBytes(change))
    group.addedBytes += watchedBytes(change)
    group.backlogBytes += watchedBytes(change)
    group.round = round
  }

  /** Removes and returns the oldest changes, until they have `bytesMax` with their ids. */
  take(bytesMax: number): TakenChange[] {
    const taken: TakenChange[] = []
    let count = 0
    for (let bytes = 0; count < this.#entries.length && bytes < bytesMax; count++) {
      const entry = this.#entries[count]!
      const { change, number, groups } = entry
      const ids: number[] = []
      for (const group of groups) {
        if (wants(group, number)) group.backlogBytes -= watchedBytes(change)
        for (const { id, firstChange } of group.watchers) {
          if (firstChange > number) break
          ids.push(id)
        }
      }
      this.#entriesBytes -= bytesOf(entry)
      if (ids.length === 0) continue
      taken.push({ change, ids })
      bytes += watchedBytes(change) + referenceBytes * ids.length
    }
    this.#entries.splice(0, count)
    if (4 * this.#garbageBytes > this.#entriesBytes) this.#dropGarbage()
    return taken
  }
}
