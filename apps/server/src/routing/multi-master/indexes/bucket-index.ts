import {
  type Bucket,
  type CheckPosition,
  type CheckRequest,
  type CheckResponse,
  type EntriesRequest,
  type EntriesResponse,
  type IndexQuorum,
  multiMasterKeyBytesMax,
  storesOfIndex,
} from '@caskade/cluster/internal'
import type { CatalogIndex, ErrorCode } from '@caskade/engine'
import {
  bufferOf,
  bytesOf,
  IndexShape,
  type LeaderlessIndex,
  type NodeBuilds,
  type Page,
  type PageRange,
} from '@caskade/engine/internal'
import { bucketLabel } from '../../../keyspace/bucket-table.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../member/local-member.js'
import type { Deadline } from '../../request/request-timeouts.js'
import type { BucketPages } from '../bucket-pages.js'
import type { MultiMaster } from '../multi-master.js'
import { askReplica, gatherEntries } from './entry-requests.js'

export interface BucketIndexDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'partitionCount' | 'buckets' | 'peers' | 'timeouts'>
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'readEach'>
  readonly bucketPages: Pick<BucketPages, 'next'>
}

const retryMs = 20
const timeoutMsMin = 1000
const candidatesDefault = 1000
/** A position of a check is the member (u32) and the partition (u16), then a key. */
const positionHeadBytes = 6

const noRecord = { value: new Uint8Array(), tag: 0, sequence: 0, version: 0, writtenAt: 0, expiresAt: 0 }

const textOf = (bytes: Uint8Array, start = 0): string => bufferOf(bytes, start).toString('latin1')

/**
 * One request's access to an index's part in one multi-master bucket (docs/internals/cluster/bucket-indexes.md).
 * `MergedIndex` and `IndexParts` combine the parts.
 */
export class BucketIndex {
  readonly bucketNumber: number
  readonly #deps: BucketIndexDeps
  readonly #index: CatalogIndex
  readonly #deadline: Deadline | undefined

  constructor(deps: BucketIndexDeps, index: CatalogIndex, bucketNumber: number, deadline?: Deadline) {
    this.bucketNumber = bucketNumber
    this.#deps = deps
    this.#index = index
    this.#deadline = deadline
  }

  /** The bucket with its current quorums. */
  get #bucket(): Bucket {
    const { name, number, prefix } = this.#index
    const topology = this.#deps.localMember.node.topology!
    const bucket = topology.buckets.find((each) => each.number === this.bucketNumber)!
    if (topology.catalog!.value.indexes?.every((each) => each.number !== number))
      throw new RequestError('CASKADE_UNKNOWN_INDEX', `the index ${name} was dropped during the request`)
    if (storesOfIndex(topology, prefix).includes(bucket.name)) return bucket
    throw new RequestError('CASKADE_UNAVAILABLE', `a bucket of the index ${name} has changed: try again`)
  }

  /** Returns the next entries that the replicas have, without records. A record may no longer match its entry. */
  async candidates({ gte, lt, after, reverse = false, limit = candidatesDefault }: PageRange): Promise<Page> {
    const { entryPrefix } = IndexShape.of(this.#index)
    const valuesOf = (key: Uint8Array): string => textOf(checkedCursor(key), entryPrefix.length)
    // The end of the whole index has another prefix.
    const end = lt !== undefined && textOf(lt).startsWith(entryPrefix) ? valuesOf(lt) : '\xff'
    const range = { gte: valuesOf(gte), lt: end, after: after && valuesOf(after), reverse }
    const { keys, last } = await this.#retry(async (timeoutMs) => {
      const quorum = this.#quorum(false)
      const request = this.#entriesRequest(range, quorum.shareOf(limit))
      const isComplete = await gatherEntries(this.#deps.localMember, quorum, request, timeoutMs)
      return isComplete ? quorum.candidates(limit, reverse) : undefined
    })
    return {
      entries: keys.map((key) => ({ ...noRecord, key: bytesOf(entryPrefix + key) })),
      last: last === undefined ? undefined : bytesOf(entryPrefix + last),
    }
  }

  async builds(): Promise<NodeBuilds> {
    const [built, possible] = [this.#quorum(true), this.#quorum(true)]
    const { n } = this.#bucket
    const request = this.#entriesRequest({ gte: '', lt: '', reverse: false }, 0)
    const responses = await Promise.all(
      built.members.map((member) => askReplica<EntriesResponse>(this.#deps.localMember, member, request)),
    )
    const nodes: NodeBuilds['nodes'][number][] = []
    let total = 0
    for (const [i, response] of responses.entries()) {
      if (response === undefined) continue
      const node = built.members[i]!
      const { unbuilt, scanned = 0, problem } = response
      built.add(node, response)
      possible.add(node, problem === undefined ? { ...response, unbuilt: [] } : response)
      total += scanned
      if (unbuilt.length > 0)
        nodes.push({ node, scanned, ...(problem && { problem: { ...problem, code: problem.code as ErrorCode } }) })
    }
    const blocked = possible.isComplete ? undefined : nodes.find(({ problem }) => problem !== undefined)
    return {
      nodes,
      scanned: Math.round(total / Math.max(1, Math.min(n, built.members.length))),
      problem: blocked && { ...blocked.problem!, message: `node ${blocked.node}: ${blocked.problem!.message}` },
      hasQuorum: built.isComplete,
    }
  }

  async check(position: Uint8Array | undefined): ReturnType<LeaderlessIndex['check']> {
    const head = position && bufferOf(checkedCursor(position))
    const first = head?.readUInt32BE(0) ?? 0
    const after = head !== undefined && head.length > positionHeadBytes ? textOf(head, positionHeadBytes) : undefined
    let asked: number | undefined
    const attempt = async (timeoutMs: number) => {
      const { members } = this.#quorum(false)
      const [member, following] = members.filter((each) => each >= first)
      if (member === undefined)
        return first > 0 ? { records: 0, entries: 0, missing: [], extra: [], unindexed: {} } : undefined
      asked = member
      const from = member === first ? { partition: head!.readUInt16BE(4), after } : { partition: 0 }
      const request: CheckRequest = {
        about: 'index-check',
        ...this.#aboutIndex,
        ...from,
        members,
        foreign: this.#foreign,
      }
      const response = await askReplica<CheckResponse>(this.#deps.localMember, member, request, timeoutMs)
      if (response === undefined) return undefined
      const { records, entries, missing, extra, unindexed = {}, next } = response
      return {
        records,
        entries,
        missing: missing.map(bytesOf),
        extra: extra.map(bytesOf),
        unindexed,
        next: next === undefined ? encodePosition(following, { partition: 0 }) : encodePosition(member, next),
      }
    }
    return this.#retry(attempt, () => asked)
  }

  get #foreign(): CheckRequest['foreign'] {
    const move = this.#deps.localMember.buckets?.move
    const { name } = this.#bucket
    const ranges =
      move?.source?.multiMaster === name
        ? move.movedRanges
        : move?.target?.multiMaster === name
          ? move.leftRanges
          : undefined
    return ranges?.map(({ gte, lt }) => ({ gte: textOf(gte), lt: lt && textOf(lt) }))
  }

  get #timeoutMs(): number {
    return (this.#deadline ?? this.#deps.localMember.timeouts.deadline()).timeoutMs
  }

  get #aboutIndex(): Pick<EntriesRequest, 'epoch' | 'number' | 'bucket' | 'wallMs'> {
    const { localMember, multiMaster } = this.#deps
    const { epoch } = localMember.node.topology!
    return { epoch, number: this.#index.number, bucket: this.bucketNumber, wallMs: multiMaster.clock.now() }
  }

  #entriesRequest(range: Pick<EntriesRequest, 'gte' | 'lt' | 'after' | 'reverse'>, limit: number): EntriesRequest {
    return { about: 'index-entries', ...this.#aboutIndex, ...range, limit }
  }

  #quorum(isFirstBuild: boolean): IndexQuorum {
    return this.#deps.localMember.node.indexes!.quorum(this.#bucket.number, isFirstBuild)
  }

  /** Repeats `attempt` until it has a result. Its timeout grows, so that a replica with a slow disk can finish. */
  async #retry<T>(
    attempt: (timeoutMs: number) => Promise<T | undefined>,
    soleNode?: () => number | undefined,
  ): Promise<T> {
    const { node, runtime, buckets } = this.#deps.localMember
    const { clock } = this.#deps.multiMaster
    const beganMs = runtime.nowMs()
    const deadlineMs = beganMs + this.#timeoutMs
    if (!clock.isKnown) await clock.ready(this.#bucket.r > 1, deadlineMs)
    do {
      const result = await attempt(Math.max(timeoutMsMin, runtime.nowMs() - beganMs))
      if (result !== undefined) return result
      await runtime.sleep(retryMs)
    } while (runtime.nowMs() < deadlineMs && !node.isClosed)
    if (soleNode?.() !== undefined)
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        `node ${soleNode()} did not respond, or cannot read its store: try again`,
      )
    const { name } = this.#bucket
    const bucket = buckets?.multiMaster.find(({ multiMaster }) => multiMaster === name)
    throw new RequestError(
      'CASKADE_UNAVAILABLE',
      `too few replicas of ${bucket ? `the ${bucketLabel(bucket)}` : 'a bucket'} responded with the index ${this.#index.name}: try again. ` +
        '"caskade index list" names the nodes that are building it',
    )
  }
}

/** A cursor comes from a client, and a replica's store takes no key of any length. */
function checkedCursor(key: Uint8Array): Uint8Array {
  if (key.length <= 2 * multiMasterKeyBytesMax) return key
  throw new RequestError('CASKADE_BAD_CURSOR', 'the cursor is too long: use the one from the previous page')
}

function encodePosition(member: number | undefined, { partition, after = '' }: CheckPosition): Uint8Array | undefined {
  if (member === undefined) return undefined
  const head = Buffer.alloc(positionHeadBytes)
  head.writeUInt32BE(member)
  head.writeUInt16BE(partition, 4)
  return Buffer.concat([head, bytesOf(after)])
}
