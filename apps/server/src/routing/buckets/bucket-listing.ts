import { BucketRecords, clientKeyOf, type KeyPage, type PageRange, storedKey } from '@caskade/cluster'
import { CaskadeError } from '@caskade/engine'
import { comparePrefix, type MultiMasterBucket, nameOf } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../partitions.js'
import { type SortingQuestion, whenSorted } from '../sorting-question.js'
import { type BucketEntry, entryOf, valueBytesOf } from './multi-master.js'

export interface EntryPage {
  readonly entries: BucketEntry[]
  /** The next page begins after this key. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
}

/** Keys are in base64. */
interface Question extends SortingQuestion {
  readonly about: 'bucket-keys'
  /** Only a node with the same topology answers: it has the partitions that the asker expects. */
  readonly epoch: number
  readonly prefix: string
  readonly after: string | undefined
  readonly limit: number
}
interface Answer {
  readonly keys: string[]
  readonly last: string | undefined
}

const pageKeysMax = 1000
/** Their size is not known before. */
const readAtOnce = 64
const retryMs = 20
const noBytes = new Uint8Array()
const textOf = (key: Uint8Array) => Buffer.from(key).toString('base64')
const keyOf = (text: string) => Buffer.from(text, 'base64')
const orderOf = (key: Uint8Array, prefix: Uint8Array) => comparePrefix(key, 0, key.length, prefix)
const isBelow = (key: Uint8Array, lt: Uint8Array | undefined) => lt === undefined || Buffer.compare(key, lt) < 0

/** Whether the range may have keys of the bucket with this prefix. */
const overlaps = ({ prefix = noBytes, gte = noBytes, lt }: Partial<PageRange>, bucket: Uint8Array) =>
  (orderOf(prefix, bucket) === 0 || orderOf(bucket, prefix) === 0) && orderOf(gte, bucket) <= 0 && isBelow(bucket, lt)

/**
 * Lists multi-master buckets. All nodes tell for which keys they have a value, and a quorum read of each key decides. A
 * bucket has its place in the order of all keys, but its own keys are in the order of their hashes.
 */
export class BucketListing {
  readonly #partitions: Partitions

  constructor(partitions: Partitions) {
    this.#partitions = partitions
    partitions.topics.set('bucket-keys', (question: Question) => this.#answer(question))
  }

  /** The multi-master buckets that may have keys of the range. */
  bucketsIn(range: Partial<PageRange>): MultiMasterBucket[] {
    const all = this.#partitions.buckets?.multiMaster ?? []
    return all.filter(({ bytes, state }) => state !== 'creating' && overlaps(range, bytes))
  }

  /** The next page of all buckets. `listStrong` gives that of the strong ones. */
  async page(range: PageRange, listStrong: () => Promise<EntryPage>): Promise<EntryPage> {
    let strong: EntryPage | undefined
    for (const bucket of this.bucketsIn(range)) {
      const { bytes } = bucket
      // A page of SCAN must end, also if no key of the bucket has the prefix. Its caller filters again.
      const prefix = range.prefix.length > bytes.length && range.filter === undefined ? range.prefix : bytes
      if (range.reverse)
        throw new RequestError(
          'CASKADE_WRONG_BUCKET_KIND',
          `the keys of the multi-master ${nameOf(bucket)} have no order, so they cannot be listed in reverse`,
        )
      const place = orderOf(range.after, bytes)
      if (place > 0) continue
      if (place < 0) {
        strong ??= await listStrong()
        if (strong.last !== undefined && orderOf(strong.last, bytes) < 0) break
        const before = strong.entries.filter(({ key }) => orderOf(key, bytes) < 0)
        if (before.length > 0) return { entries: before, last: before.at(-1)!.key }
      }
      const keys = await this.keys(bucket, prefix, place === 0 ? range.after : undefined, range.limit)
      if (keys.length > 0) return this.read(bucket, keys, range)
    }
    return strong ?? listStrong()
  }

  /** Reads the first of the keys at a quorum, up to about `bytesMax`. */
  async read(
    bucket: MultiMasterBucket,
    keys: Uint8Array[],
    { bytesMax, keysOnly, partitions, gte = noBytes, lt }: Omit<PageRange, 'after' | 'prefix' | 'limit'>,
  ): Promise<EntryPage> {
    const { multiMaster } = this.#partitions
    const isWanted = (key: Uint8Array) =>
      Buffer.compare(key, gte) >= 0 &&
      isBelow(key, lt) &&
      partitions?.has(this.#partitions.of(key, 0, key.length)) !== false
    const entries: BucketEntry[] = []
    let count = 0
    for (let bytes = 0; count < keys.length && bytes < bytesMax; ) {
      const some = keys.slice(count, count + readAtOnce).filter(isWanted)
      count = Math.min(count + readAtOnce, keys.length)
      for (const entry of await Promise.all(
        some.map(async (key) => entryOf(key, await multiMaster.read(bucket, key))),
      )) {
        if (entry === undefined) continue
        entries.push(keysOnly ? { ...entry, value: noBytes, siblings: undefined } : entry)
        bytes += valueBytesOf(entries.at(-1)!)
      }
    }
    return { entries, last: keys[count - 1] }
  }

  /** The next keys that have a value on some node; none at the end. `r` owners of each partition must answer. */
  async keys(
    bucket: MultiMasterBucket,
    prefix: Uint8Array,
    after: Uint8Array | undefined,
    limit: number,
    r = bucket.replication.r,
  ): Promise<Uint8Array[]> {
    for (let from = after && storedKey(bucket.replication.number, after); ; ) {
      const range = { prefix: textOf(prefix), after: from && textOf(from), limit: Math.min(limit, pageKeysMax) }
      const { keys, last } = await this.#askAll(bucket, range, r)
      if (keys.length > 0 || last === undefined) return keys.slice(0, limit).map(clientKeyOf)
      from = last
      // Other clients are served, also if there is no other node to wait for.
      await this.#partitions.runtime.sleep(0)
    }
  }

  recordsHere({ replication }: MultiMasterBucket): BucketRecords {
    const { node } = this.#partitions
    return new BucketRecords(node.replicaStore!, node.topology!, replication)
  }

  async #askAll(bucket: MultiMasterBucket, range: Omit<Question, 'about' | 'epoch'>, r: number): Promise<KeyPage> {
    const partitions = this.#partitions
    const { node } = partitions
    for (
      const { deadlineMs } = partitions.multiMaster;
      this.#partitions.runtime.nowMs() < deadlineMs;
      await this.#partitions.runtime.sleep(retryMs)
    ) {
      const records = this.recordsHere(bucket)
      const question: Question = { about: 'bucket-keys', epoch: node.topology!.epoch, ...range }
      const others = partitions.livingOthers
      const asked = others.map((other) =>
        whenSorted(partitions.runtime, (canWait) =>
          partitions.askNode<Answer | null>(other, { ...question, canWait } as Question),
        ),
      )
      const own = whenSorted(partitions.runtime, (canWait) => this.#answer({ ...question, canWait }))
      const answers = await Promise.all([...asked, own])
      const answered = [...others, node.strong?.self].filter((_, i) => answers[i] !== undefined)
      const isEnough = node.topology!.claim.every((_, partition) => {
        const readers = records.readers(partition)
        return readers.filter((each) => answered.includes(each)).length >= Math.min(r, readers.length)
      })
      if (isEnough) return records.merge(answers.filter((each) => each !== undefined).map(pageOf))
    }
    throw new RequestError('CASKADE_UNAVAILABLE', `too few owners answer to list the ${nameOf(bucket)}: try again`)
  }

  #answer({ epoch, prefix, after, limit, canWait }: Question): Answer | null | undefined {
    const bucket = this.#partitions.buckets?.multiMasterOf(keyOf(prefix))
    if (bucket === undefined || this.#partitions.node.topology?.epoch !== epoch) return undefined
    if (this.#partitions.node.repairState?.isRefetching) return undefined
    try {
      if (canWait && this.#partitions.node.replicaStore!.prepareScan?.() === false) return null
      const from = after === undefined ? undefined : keyOf(after)
      const { keys, last } = this.recordsHere(bucket).page(
        keyOf(prefix),
        from,
        limit,
        this.#partitions.node.records.clock.now(),
      )
      return { keys: keys.map(textOf), last: last && textOf(last) }
    } catch (error) {
      // The store is damaged. The other owners may be enough.
      if (error instanceof CaskadeError) return undefined
      throw error
    }
  }
}

const pageOf = ({ keys, last }: Answer): KeyPage => ({
  keys: keys.map(keyOf),
  last: last === undefined ? undefined : keyOf(last),
})
