import { collectionTypeOf, cursorOf, type HistoryChange, type StoreHistory, wallMsOf } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { latin1, type StoredRecords, storedRecord } from '../support/stored-records.js'
import { type Contents, contentsOf, Disagreement, expectSame, membersOf, shown } from './contents.js'
import { twinsOf, undoneMark, writerNumbers } from './operations.js'

export const allTwins: readonly string[] = writerNumbers.flatMap(twinsOf)

/** `values`: those of `allTwins` at one moment. A cluster deletes all keys piece by piece, so one may be absent. */
export function expectCompleteCommits(reader: string, values: readonly (string | undefined)[]): void {
  for (let i = 0; i < values.length; i += 2)
    if (values[i] !== undefined && values[i + 1] !== undefined && values[i] !== values[i + 1])
      throw new Disagreement(`${reader} shows half a commit: ${shown(values)}`)
  if (values.join().includes(undoneMark)) throw new Disagreement(`${reader} shows an undone write: ${shown(values)}`)
}

function apply(records: StoredRecords, change: HistoryChange): void {
  const [key, record] = storedRecord(change)
  if (change.type === 'put') records.set(key, record)
  else if (change.type === 'delete') records.delete(key)
  else
    for (const each of records.keys())
      if (each >= key && (record.value === '' || each < record.value)) records.delete(each)
}

/** The records as a reader of the change stream has them. It checks each state on the way. */
export class StreamCopy {
  /** Set it before a fault that may cause a reset. It holds until the next comparison. */
  mayReset = false
  /** It has all commits up to this hybrid time. */
  time = 0
  #cursor: string
  #hasReset = false
  #records: StoredRecords = new Map()
  /** The records at the last comparison, and the changes since. */
  #base: StoredRecords = new Map()
  #changes: HistoryChange[] = []
  #commit: HistoryChange[] = []

  constructor(cursor: string) {
    this.#cursor = cursor
  }

  async readPage(history: StoreHistory, limit: number): Promise<void> {
    const { id, changes, end } = await history.read({ since: this.#cursor, limit, waitMs: 50 })
    for (const change of changes) this.#take(change)
    this.#cursor = cursorOf(id, end)
    this.time = end.time - 1
  }

  #take(change: HistoryChange): void {
    if (latin1(change.value).includes(undoneMark))
      throw new Disagreement(`the change stream has an undone write of ${shown(latin1(change.key))}`)
    if (change.type === 'reset' && !this.mayReset)
      throw new Disagreement('the change stream has a reset without a cause')
    this.#hasReset ||= change.type === 'reset'
    if (this.#hasReset) return
    apply(this.#records, change)
    this.#changes.push(change)
    this.#commit.push(change)
    if (!change.last) return
    expectCompleteCommits(
      'the change stream',
      allTwins.map((key) => this.#records.get(key)?.value),
    )
    // A restore writes heads and pages in any order. Its collections are checked in the commit that ends it.
    if (this.#records.has(restoreKey)) return
    for (const key of new Set(this.#commit.splice(0).map((each) => latin1(each.key))))
      if (collectionTypeOf(this.#records.get(key)?.tag ?? 0) !== undefined) membersOf(this.#records, key)
  }

  /** The milliseconds of the commits since the last comparison. None after a reset. */
  get moments(): number[] {
    return this.#hasReset ? [] : this.#changes.map(({ time }) => wallMsOf(time))
  }

  contentsAt(ms: number): Contents {
    const records = new Map(this.#base)
    for (const change of this.#changes) if (wallMsOf(change.time) <= ms) apply(records, change)
    return contentsOf(records)
  }

  /** Also before a reset, a reader must not get a write that is not safe yet. */
  expectNothingLost(records: StoredRecords): void {
    for (const key of allTwins) {
      const [seen, kept] = [this.#records, records].map((each) => Number.parseInt(each.get(key)?.value ?? '0', 10))
      if (kept !== 0 && seen! > kept!)
        throw new Disagreement(`the change stream had write ${seen} of ${key}, which is lost`)
    }
  }

  /** Call it when it has caught up. After a reset it begins again with the records, as readers must. */
  compare(records: StoredRecords): void {
    if (!this.#hasReset)
      expectSame('the change stream differs from the records', contentsOf(this.#records), contentsOf(records))
    this.#records = new Map(records)
    this.#base = records
    this.#changes = []
    this.#commit = []
    this.mayReset = this.#hasReset = false
  }
}
