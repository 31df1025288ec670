import { conditionalQuorum, defaultNodeConfig, majority, respondsLater } from '@caskade/cluster/internal'
import { ownedCopy } from '@caskade/engine'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../member/local-member.js'
import type { BucketKeys } from '../bucket-keys.js'
import type { ConditionalLeader } from './conditional-leader.js'
import type { CommandRunner } from './conditional-run.js'
import {
  type ConditionalResult,
  type ConditionalWrite,
  decodeRequest,
  decodeResponse,
  encodeFailedResponse,
  encodeRequest,
  encodeResponse,
} from './conditional-write-format.js'
import { notRunError, uncertainError } from './queued-write.js'

const retryMs = 10
/** The parts of a write's remaining time that the leader leaves for its response, and for replicating the write. */
const [responseShare, replicationShare] = [0.05, 0.1]
/** Memory limit for the writes of other nodes that wait at this leader. Further ones are sent again later. */
const forwardedBytesMax = 64 << 20
const noBytes = new Uint8Array()

interface ConditionalWritesDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'partitionOf' | 'buckets'>
  readonly bucketKeys: Pick<BucketKeys, 'localRecords'>
  readonly conditionalLeader: Pick<ConditionalLeader, 'run'>
}

/**
 * Sends each conditional write to a multi-master key to the leader of the strong partition with the same number, and
 * receives those of other nodes (docs/internals/cluster/conditions.md).
 *
 * A write is sent again only if it has certainly not run.
 */
export class ConditionalWrites implements CommandRunner {
  readonly #deps: ConditionalWritesDeps
  readonly #localMember: ConditionalWritesDeps['localMember']
  #forwardedBytes = 0

  constructor(deps: ConditionalWritesDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
  }

  /** Whether the key seems to have a leader and a majority of its replicas. */
  seemAvailable(bucket: MultiMasterBucket, key: Uint8Array): boolean {
    const localMember = this.#localMember
    const partition = localMember.partitionOf(key, 0, key.length)
    if (localMember.node.strong?.works(partition) !== true) return false
    const dead = localMember.node.strong?.dead ?? []
    return this.#hasQuorum(bucket, partition, (member) => !dead.includes(member))
  }

  /** Whether the key's leader, and majorities of its strong partition and of the key's replicas, are expected to answer at once. */
  seemPrompt(bucket: MultiMasterBucket, key: Uint8Array): boolean {
    const { node } = this.#localMember
    const partition = this.#localMember.partitionOf(key, 0, key.length)
    const { leader, owners } = node.topology!.rows[partition]!.at(-1)!
    const responds = (member: number): boolean => node.isResponsive(member)
    const canLead = responds(leader) && owners.filter(responds).length >= majority(owners.length)
    return canLead && this.#hasQuorum(bucket, partition, responds)
  }

  #hasQuorum(bucket: MultiMasterBucket, partition: number, counts: (member: number) => boolean): boolean {
    const replicas = this.#deps.bucketKeys.localRecords(bucket).readers(partition)
    return replicas.filter(counts).length >= Math.min(conditionalQuorum(bucket.replication), replicas.length)
  }

  /** Runs the write at its leader. Rejects with a `RequestError`. */
  async run(write: ConditionalWrite, deadlineMs: number): Promise<ConditionalResult> {
    const { node, runtime } = this.#localMember
    const partition = this.#localMember.partitionOf(write.key, 0, write.key.length)
    for (; runtime.nowMs() < deadlineMs && !node.isClosed; await runtime.sleep(retryMs)) {
      // The leader compares the request's deadline with its own clock.
      if (node.clusterClock?.isKnown === false) continue
      const { leader } = node.topology!.rows[partition]!.at(-1)!
      const result = await (leader === node.member
        ? this.#runHere(write, partition, deadlineMs)
        : this.#forward(write, leader, deadlineMs))
      if (result !== undefined) return result
      if (runtime.nowMs() + 2 * retryMs >= deadlineMs) break
    }
    throw notRunError("the key's leader cannot be reached, or is too busy")
  }

  #runHere(write: ConditionalWrite, partition: number, deadlineMs: number): Promise<ConditionalResult | undefined> {
    const { buckets, runtime } = this.#localMember
    const bucket = buckets?.multiMasterOf(write.key)
    // This node or the sender has an outdated topology.
    if (bucket === undefined) return Promise.resolve(undefined)
    const mintByMs = deadlineMs - replicationShare * (deadlineMs - runtime.nowMs())
    return this.#deps.conditionalLeader.run({ write, bucket, partition, mintByMs, deadlineMs })
  }

  async #forward(write: ConditionalWrite, leader: number, deadlineMs: number): Promise<ConditionalResult | undefined> {
    const { node } = this.#localMember
    const { monotonicMs, wallMs } = node.now
    const remainingMs = Math.max(0, deadlineMs - monotonicMs)
    const sent = node.tryAsk(leader, encodeRequest({ write, remainingMs, endsAtMs: wallMs + remainingMs }), remainingMs)
    if (sent === undefined) return undefined
    const response = await sent
    if (response === undefined) throw uncertainError("the key's leader did not answer")
    return decodeResponse(response)
  }

  /** Handles another node's request. `bytes` is valid only during the call. */
  onRequest(bytes: Uint8Array, from: number, id: number): Uint8Array {
    if (this.#forwardedBytes > forwardedBytesMax) return noBytes
    const { length } = bytes
    const { write, remainingMs, endsAtMs } = decodeRequest(ownedCopy(bytes, 0, length))
    const { monotonicMs, wallMs } = this.#localMember.node.now
    // As for plain writes, a request that was delayed long past its deadline must not overwrite later ones.
    if (wallMs > endsAtMs + defaultNodeConfig.clockSkewMaxMs)
      return encodeFailedResponse(notRunError('it reached the leader too late, or the clocks of the nodes differ'))
    this.#forwardedBytes += length
    const partition = this.#localMember.partitionOf(write.key, 0, write.key.length)
    void this.#runHere(write, partition, monotonicMs + (1 - responseShare) * remainingMs)
      .then(encodeResponse, (error: Error) =>
        encodeFailedResponse(
          error instanceof RequestError ? error : { code: 'CASKADE_INTERNAL', message: error.message },
        ),
      )
      .then((response) => this.#respond(from, id, response, monotonicMs + remainingMs))
      .finally(() => {
        this.#forwardedBytes -= length
      })
    return respondsLater
  }

  async #respond(to: number, id: number, response: Uint8Array, deadlineMs: number): Promise<void> {
    const { node, runtime } = this.#localMember
    while (!node.isClosed && !node.respond(to, id, response) && runtime.nowMs() < deadlineMs)
      await runtime.sleep(retryMs)
  }
}
