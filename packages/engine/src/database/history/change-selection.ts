import { compareSlices, prefixSuccessor } from '../../bytes/bytes.js'
import { noBytes } from '../../bytes/copy-bytes.js'
import type { HistoryChange, HistoryPage, HistoryPosition, HistoryRequest } from '../../interface/store-history.js'
import { databaseKeys, databaseOfKey } from '../../keys/database-key-format.js'
import { isOfCollection } from '../../keys/spaces.js'
import { positionBefore } from './cursor-format.js'
import { bytesOfChange } from './history-format.js'
import { scopeOverlaps } from './key-scope-format.js'

export const pageBytes: number = 256 << 10
const limitDefault = 1000

/**
 * Collects one page of the changes that match a history request. It sets `last` on the last matching change of each
 * commit.
 */
export class ChangeSelection {
  readonly changes: HistoryChange[] = []
  /** Position up to which all changes have been examined. */
  end: HistoryPosition
  readonly #prefix: Uint8Array
  readonly #database: number | undefined
  readonly #limit: number
  readonly #hasMultiMaster: boolean
  #bytes = 0
  /** Set while it is still unknown whether the newest selected change is the last match of its commit. */
  #isOpen = false

  constructor(
    { prefix = noBytes, database, limit = limitDefault, multiMaster }: HistoryRequest,
    after: HistoryPosition,
  ) {
    this.#hasMultiMaster = multiMaster === true
    this.#prefix = prefix
    this.#database = database
    this.#limit = Math.max(1, limit)
    this.end = after
  }

  get isFull(): boolean {
    return this.changes.length >= this.#limit || this.#bytes >= pageBytes
  }

  /**
   * Whether the page of changes may end here. If it is not known yet whether the newest change ends its commit, that
   * change is deferred to the next page. This page then needs at least one other change, or the reader would make no
   * progress.
   */
  get canEnd(): boolean {
    return !this.#isOpen || this.changes.length > 1
  }

  /**
   * Adds to the result those of `span.changes` that match the request, starting at index `first`. `span` is a
   * contiguous part of the history (change log). Returns `false` if the result filled up before all matches were added.
   * With `indexes`, only those changes can match.
   */
  add(span: Pick<HistoryPage, 'changes' | 'end'>, first: number, indexes?: Uint32Array): boolean {
    const { changes } = this
    for (let i = first, at = 0; i < span.changes.length; i++) {
      // The other changes matter only for the end of an open commit.
      if (indexes !== undefined && !this.#isOpen) {
        while (at < indexes.length && indexes[at]! < i) at++
        if (at === indexes.length) break
        i = indexes[at]!
      }
      const change = span.changes[i]!
      if (this.#matches(change)) {
        if (this.isFull) {
          this.#isOpen = false
          this.end = changes.at(-1)!
          return false
        }
        const isHead = this.#database !== undefined && change.type === 'put' && isOfCollection(change.tag)
        changes.push(isHead || change.type === 'reset' ? { ...change, value: noBytes } : change)
        this.#bytes += bytesOfChange(change)
        this.#isOpen = !change.last
      } else if (change.last && this.#isOpen) {
        changes.push({ ...changes.pop()!, last: true })
        this.#isOpen = false
      }
    }
    this.end = span.end
    return true
  }

  #matches({ type, key, value, multiMaster }: HistoryChange): boolean {
    if (multiMaster !== undefined && !this.#hasMultiMaster) return false
    const prefix = this.#prefix
    // Only database 0 has buckets.
    if (type === 'reset' && multiMaster === undefined)
      return value.length === 0 || (this.#database === 0 && !this.#hasMultiMaster && scopeOverlaps(value, prefix))
    if (type === 'reset') return !this.#database && scopeOverlaps(value, prefix)
    const hasPrefix = compareSlices(key, 0, Math.min(key.length, prefix.length), prefix, 0, prefix.length) === 0
    if (type !== 'deleteRange')
      return hasPrefix && (this.#database === undefined || databaseOfKey(key) === this.#database)
    const isBefore = (a: Uint8Array, b: Uint8Array | undefined) =>
      b === undefined || compareSlices(a, 0, a.length, b, 0, b.length) < 0
    const upper = value.length === 0 ? undefined : value
    const isInOtherDatabases =
      !isBefore(key, databaseKeys.gte) && upper !== undefined && !isBefore(databaseKeys.lt, upper)
    return (
      isBefore(prefix, upper) && isBefore(key, prefixSuccessor(prefix)) && !(this.#database === 0 && isInOtherDatabases)
    )
  }

  result(): Pick<HistoryPage, 'changes' | 'end'> {
    const { changes } = this
    const { time, order } = this.#isOpen ? positionBefore(changes.pop()!) : this.end
    return { changes, end: { time, order } }
  }
}
