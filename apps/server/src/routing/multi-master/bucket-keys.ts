import { BucketRecords, clientKeyOf, type EntriesResponse, type KeyPage } from '@caskade/cluster/internal'
import { CaskadeError } from '@caskade/engine'
import { bytesOf } from '@caskade/engine/internal'
import { bucketChangingError, bucketLabel, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { type KeyRange, rangeAfter, rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type DeferrableRequest, retryUntilSorted } from '../member/deferrable-request.js'
import type { LocalMember } from '../member/local-member.js'
import { askReplica } from './indexes/entry-requests.js'
import { keyEntriesRequest, ordersKeys } from './indexes/key-index.js'
import type { MultiMaster } from './multi-master.js'

/** A peer request for a page of a multi-master bucket's keys. `prefix` and `after` are base64. */
interface BucketKeysRequest extends DeferrableRequest {
  readonly about: 'bucket-keys'
  /**
   * The requester's topology epoch. A node responds only if it has the same epoch, because otherwise it may not hold
   * the partitions that the requester expects it to hold.
   */
  readonly epoch: number
  readonly prefix: string
  readonly after: string | undefined
  readonly limit: number
  /** Restricts the page to one partition. */
  readonly partition?: number | undefined
}
interface BucketKeysResponse {
  readonly keys: string[]
  readonly last: string | undefined
}

const searchKeysMax = 100
const retryMs = 20
const textOf = (key: Uint8Array) => key.toBase64()
const keyOf = (text: string) => Buffer.from(text, 'base64')

export const tooFewReplicas = (bucket: MultiMasterBucket): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', `too few replicas responded to list the ${bucketLabel(bucket)}: try again`)

interface BucketKeysDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'partitionCount' | 'buckets' | 'livingOthers' | 'peers'>
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'deadlineMs'>
}

/**
 * Lists a multi-master bucket by querying every node, replica or not, for the keys that have a value there.
 * `StoreChange` uses it to prove that no key has a prefix, and a key move to miss none.
 */
export class BucketKeys {
  readonly #deps: BucketKeysDeps
  readonly #localMember: BucketKeysDeps['localMember']

  constructor(deps: BucketKeysDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
    deps.localMember.peers.handlers.set('bucket-keys', (request: BucketKeysRequest) => this.#handleRequest(request))
  }

  /** Returns a key with the prefix that has a value on any node and that `accepts` confirms. All replicas must respond. */
  async find(
    bucket: MultiMasterBucket,
    prefix: Uint8Array,
    accepts: (key: Uint8Array) => Promise<boolean>,
  ): Promise<Uint8Array | undefined> {
    let after: Uint8Array | undefined
    do {
      const page = await this.fromKeyIndexes(bucket, rangeAfter(rangeUnder(prefix), after), searchKeysMax)
      if (page === undefined) return this.#findByScan(bucket, prefix, accepts)
      for (const key of page.keys) if (await accepts(key)) return key
      after = page.last
    } while (after !== undefined)
    return undefined
  }

  /** Returns the first client keys of the range, or `undefined` unless every node answers from a complete key index. */
  async fromKeyIndexes(
    bucket: MultiMasterBucket,
    range: KeyRange,
    limit: number,
    partitions?: readonly number[],
  ): Promise<KeyPage | undefined> {
    const localMember = this.#localMember
    const { node, runtime } = localMember
    if (!ordersKeys(localMember)) return undefined
    const page = { reverse: false, limit, partitions, wallMs: this.#deps.multiMaster.clock.now() }
    const members = [node.member, ...node.strong!.others]
    const quorum = node.indexes!.quorum(bucket.replication.number, true)
    const request = keyEntriesRequest(localMember, bucket, range, page)
    await runtime.nextTurn()
    const responses = await Promise.all(members.map((each) => askReplica<EntriesResponse>(localMember, each, request)))
    for (const [i, response] of responses.entries()) {
      if (response === undefined || response.unbuilt.length > 0 || response.refused.length > 0) return undefined
      quorum.add(members[i]!, response)
    }
    const { keys, last } = quorum.candidates(limit, false)
    return { keys: keys.map(bytesOf), last: last === undefined ? undefined : bytesOf(last) }
  }

  /** Scans the whole bucket, as many partitions at a time as there are nodes. */
  async #findByScan(
    bucket: MultiMasterBucket,
    prefix: Uint8Array,
    accepts: (key: Uint8Array) => Promise<boolean>,
  ): Promise<Uint8Array | undefined> {
    const { runtime, partitionCount, livingOthers } = this.#localMember
    let found: Uint8Array | undefined
    let hasFailed = false
    /** Searches up to `pagesMax` pages, and returns whether that has ended the search. */
    const search = async (partition?: number, pagesMax = Number.POSITIVE_INFINITY): Promise<boolean> => {
      let after: string | undefined
      for (let pages = 0; pages < pagesMax; pages++) {
        const range = { prefix: textOf(prefix), after, limit: searchKeysMax, partition }
        const { keys, last } = await this.#requestFromAll(bucket, range)
        for (const key of keys.map(clientKeyOf)) if (found === undefined && (await accepts(key))) found = key
        if (found !== undefined || hasFailed || last === undefined) return true
        after = textOf(last)
        await runtime.nextTurn()
      }
      return false
    }
    if (await search(undefined, 1)) return found
    let next = 0
    const searchPartitions = async (): Promise<void> => {
      while (next < partitionCount && found === undefined && !hasFailed) await search(next++)
    }
    await Promise.all(Array.from({ length: livingOthers.length + 1 }, searchPartitions)).catch((error) => {
      hasFailed = true
      throw error
    })
    return found
  }

  localRecords({ replication }: MultiMasterBucket): BucketRecords {
    const { node } = this.#localMember
    return new BucketRecords(node.replicaStore!, node.topology!, replication)
  }

  async #requestFromAll(
    bucket: MultiMasterBucket,
    range: Omit<BucketKeysRequest, 'about' | 'epoch'>,
  ): Promise<KeyPage> {
    const localMember = this.#localMember
    const { node } = localMember
    for (
      const { deadlineMs } = this.#deps.multiMaster;
      this.#localMember.runtime.nowMs() < deadlineMs;
      await this.#localMember.runtime.sleep(retryMs)
    ) {
      // The nodes find the bucket by the prefix, which another one may have taken over.
      if (localMember.buckets?.stored.of(keyOf(range.prefix))?.multiMaster !== bucket.multiMaster)
        throw bucketChangingError(bucket)
      const records = this.localRecords(bucket)
      const request: BucketKeysRequest = { about: 'bucket-keys', epoch: node.topology!.epoch, ...range }
      const others = localMember.livingOthers
      const remote = others.map((other) =>
        retryUntilSorted(localMember.runtime, (canWait) =>
          localMember.peers.callNode<BucketKeysResponse | null>(other, { ...request, canWait } as BucketKeysRequest),
        ),
      )
      const local = retryUntilSorted(localMember.runtime, (canWait) => this.#handleRequest({ ...request, canWait }))
      const responses = await Promise.all([...remote, local])
      const responders = [...others, node.strong?.self].filter((_, i) => responses[i] !== undefined)
      const scanned = range.partition === undefined ? [...Array(localMember.partitionCount).keys()] : [range.partition]
      const isEnough = scanned.every((partition) =>
        records.readers(partition).every((each) => responders.includes(each)),
      )
      if (isEnough) return records.merge(responses.filter((each) => each !== undefined).map(pageOf))
    }
    throw tooFewReplicas(bucket)
  }

  #handleRequest({
    epoch,
    prefix,
    after,
    limit,
    partition,
    canWait,
  }: BucketKeysRequest): BucketKeysResponse | null | undefined {
    const bucket = this.#localMember.buckets?.stored.multiMasterOf(keyOf(prefix))
    if (bucket === undefined || this.#localMember.node.topology?.epoch !== epoch) return undefined
    if (this.#localMember.node.repairState?.isRefetching) return undefined
    try {
      if (canWait && this.#localMember.node.replicaStore!.prepareScan?.() === false) return null
      const from = after === undefined ? undefined : keyOf(after)
      const { keys, last } = this.localRecords(bucket).page(
        keyOf(prefix),
        from,
        limit,
        this.#deps.multiMaster.clock.now(),
        partition,
      )
      return { keys: keys.map(textOf), last: last && textOf(last) }
    } catch (error) {
      // The local store is corrupt. Give no response: the other replicas may still form a quorum.
      if (error instanceof CaskadeError) return undefined
      throw error
    }
  }
}

const pageOf = ({ keys, last }: BucketKeysResponse): KeyPage => ({
  keys: keys.map(keyOf),
  last: last === undefined ? undefined : keyOf(last),
})
