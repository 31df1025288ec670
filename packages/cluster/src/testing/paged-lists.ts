import { Collection, type Entry, hiddenPrefix, hiddenSpace, noPage, slotOfKey } from '@caskade/engine'
import { partitionOfSlot } from '../placement/partition.js'
import type { CommandStore, RecordView } from '../strong/journal/command-view.js'
import { Violation } from './checked-partition.js'
import type { ModelStrongStore } from './model-journal.js'

/**
 * Stores the lists of `ListClients` as collections with tiny B-tree pages, so that transaction tests exercise values
 * that span several pages.
 */
export class PagedLists {
  readonly #partitions: number
  #ids = 0

  constructor(partitions: number) {
    this.#partitions = partitions
  }

  /**
   * Returns the key under which a test key is stored. The first byte of a test key names its partition. A list's B-tree
   * pages, however, are placed by the hash slot of the list's key. So a list's key gets a hash tag whose slot is in the
   * named partition.
   */
  keyOf(key: Uint8Array): Uint8Array {
    for (let tag = 0; Buffer.from(key).includes('list'); tag++) {
      const tagged = Buffer.concat([key, Buffer.from(`{${tag}}`)])
      if (partitionOfSlot(slotOfKey(tagged, 0, tagged.length), this.#partitions) === key[0]) return tagged
    }
    return key
  }

  #open(records: Pick<RecordView, 'borrow'>, key: Uint8Array): Collection {
    const store = records as CommandStore
    const newId = () => Buffer.from(`${++this.#ids}`.padStart(8))
    const place = { heads: store, hidden: store, storedKey: () => key, newId, pageBytes: 24 }
    return new Collection(place, key, 'list', store.borrow(key, 0, key.length))
  }

  /** Reads a list that is stored as a B-tree, and returns the text that a single-record list would contain. */
  read(store: RecordView, plainKey: Uint8Array): Pick<Entry, 'value'> | undefined {
    const key = this.keyOf(plainKey)
    if (key === plainKey) return store.getEntry(key)
    const list = this.#open(store, key)
    list.check()
    return list.exists
      ? { value: Buffer.concat(Array.from(list.trees[0]!.fromRank(0), ({ value }) => value)) }
      : undefined
  }

  /**
   * Wraps a store for `runListCommand`, so that lists are stored as B-trees. A write also pops the last elements and
   * pushes them again, so that B-tree pages are freed and allocated.
   */
  over(store: CommandStore): CommandStore {
    const putSync = (plainKey: Uint8Array, text: Uint8Array) => {
      const key = this.keyOf(plainKey)
      if (key === plainKey) return store.putSync(key, text)
      const list = this.#open(store, key)
      const tree = list.trees[0]!
      const kept = Math.max(0, tree.count - 30)
      tree.deleteAt(kept, tree.count - kept)
      for (let at = kept; at < text.length; at++) tree.insertAt(at, noPage, text.subarray(at, at + 1))
      list.save()
      return 0
    }
    return { getEntry: (key: Uint8Array) => this.read(store, key), putSync } as CommandStore
  }

  /**
   * Checks that the partition has no orphaned B-tree pages: the store must hold exactly as many as are reachable from
   * the root records of `keys`.
   */
  checkPages({ records }: ModelStrongStore, partition: number, keys: readonly Uint8Array[]): void {
    const heads = keys.filter((key) => key[0] === partition && this.keyOf(key) !== key)
    const reached = heads.flatMap((key) => [...this.#open(records, this.keyOf(key)).pageNumbers()]).length
    let stored = 0
    for (const { keyBytes, keyStart, keyEnd } of records.borrowRange({ prefix: hiddenPrefix(hiddenSpace.page) }))
      if (partitionOfSlot(slotOfKey(keyBytes, keyStart, keyEnd), this.#partitions) === partition) stored++
    if (stored !== reached)
      throw new Violation(`partition ${partition} has ${stored} pages, and its heads reach ${reached}`)
  }
}
