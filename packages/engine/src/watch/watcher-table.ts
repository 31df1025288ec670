import type { Change } from '../interface/store.js'
import { isChangeUnder } from '../keys/scan-range.js'

interface Watcher {
  readonly prefix: Uint8Array
}

const latin1 = (bytes: Uint8Array, length: number): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, length).toString('latin1')

const none: readonly never[] = []

/** Finds the watchers of a change by their key prefixes, with one look-up for each distinct prefix length. */
export class WatcherTable<W extends Watcher> {
  readonly all = new Set<W>()
  readonly #byLength = new Map<number, Map<string, Set<W>>>()
  /** The longest prefix so far. */
  #lengthMax = 0

  add(watcher: W): void {
    const { length } = watcher.prefix
    const name = latin1(watcher.prefix, length)
    const byName = this.#byLength.get(length) ?? new Map<string, Set<W>>()
    this.#byLength.set(length, byName.set(name, (byName.get(name) ?? new Set<W>()).add(watcher)))
    this.#lengthMax = Math.max(this.#lengthMax, length)
    this.all.add(watcher)
  }

  delete(watcher: W): void {
    if (!this.all.delete(watcher)) return
    const { length } = watcher.prefix
    const name = latin1(watcher.prefix, length)
    const byName = this.#byLength.get(length)!
    const watchers = byName.get(name)!
    watchers.delete(watcher)
    if (watchers.size === 0) byName.delete(name)
    if (byName.size === 0) this.#byLength.delete(length)
  }

  /** Returns the watchers whose prefix has a key that the change affects. */
  of(change: Change): readonly W[] {
    if (change.type === 'deleteRange') return [...this.all].filter(({ prefix }) => isChangeUnder(change, prefix))
    const start = latin1(change.key, Math.min(change.key.length, this.#lengthMax))
    let found: W[] | undefined
    for (const [length, byName] of this.#byLength)
      for (const watcher of (length <= start.length && byName.get(start.slice(0, length))) || none) {
        found ??= []
        found.push(watcher)
      }
    return found ?? none
  }
}
