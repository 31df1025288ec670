import { EntryRing } from './entry-ring.js'
import { PlaceList } from './place-list.js'

/** The numbers in a line of a `PartitionTable`. `Owner` and `PartitionJournal` say what they mean. */
export const column = {
  last: 0,
  commit: 1,
  time: 2,
  appliedTime: 3,
  acknowledged: 4,
  blockTerm: 5,
  readsUntilMs: 6,
  /** See `PendingKeys`. */
  marks: 7,
  /** The term in which the partition is packed: see `Owner.unpack`. 0: it is not. */
  packedTerm: 8,
  /** The serial of the last packed entry, and the bytes of all their writes. */
  packedLast: 9,
  packedBytes: 10,
  /** Only during `OwnerData.applyEntries`: the last of its entries that is being applied. */
  applying: 11,
} as const

export const lineLength = 12

/** So many places wait to be added to the lists of their partitions. */
const unlistedMax = 16_384

/**
 * What each read or write needs of its partition, for all partitions of a node in one array. A node has about a thousand
 * partitions, each with some twenty objects, so few of those are in the cache of the processor. `Owner` and `PartitionJournal`
 * keep these numbers here and nowhere else. The loops over blocks use them directly.
 */
export class PartitionTable {
  /** It is replaced when a line is added. */
  numbers = new Float64Array(0)
  readonly ring: EntryRing = new EntryRing()
  /** By partition: where its entries are in the log. */
  readonly #places: PlaceList[] = []
  /** Pairs of a partition and a place. Adding many at once misses the cache once for each partition, not for each entry. */
  #unlisted = new Float64Array(2)
  #unlistedLength = 0

  /** Adds an empty line, and returns where it begins. */
  add(partition: number): number {
    const line = partition * lineLength
    if (line >= this.numbers.length) {
      // No finding holds for a line that is not in use.
      const larger = new Float64Array(2 * line + lineLength).fill(Number.NaN)
      larger.set(this.numbers)
      this.numbers = larger
    }
    this.numbers.fill(0, line, line + lineLength)
    this.setPlaces(partition, new PlaceList())
    return line
  }

  isPacked(partition: number): boolean {
    return this.numbers[partition * lineLength + column.packedTerm]! > 0
  }

  addPlace(partition: number, place: number): void {
    if (this.#unlistedLength === this.#unlisted.length) this.#makeRoom()
    this.#unlisted[this.#unlistedLength++] = partition
    this.#unlisted[this.#unlistedLength++] = place
  }

  /** Each journal begins with a table of its own, which should stay small. */
  #makeRoom(): void {
    this.#list()
    const length = Math.min(2 * this.#unlisted.length, 2 * Math.min(unlistedMax, 64 * this.#places.length))
    if (length > this.#unlisted.length) this.#unlisted = new Float64Array(length)
  }

  /** The caller may change the list. */
  placesOf(partition: number): PlaceList {
    if (this.#unlistedLength > 0) this.#list()
    return this.#places[partition]!
  }

  setPlaces(partition: number, places: PlaceList): void {
    this.#list()
    this.#places[partition] = places
  }

  #list(): void {
    const unlisted = this.#unlisted
    for (let i = 0; i < this.#unlistedLength; i += 2) this.#places[unlisted[i]! | 0]!.push(unlisted[i + 1]!)
    this.#unlistedLength = 0
  }
}
