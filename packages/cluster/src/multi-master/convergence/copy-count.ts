import type { MemberNumber } from '../../port/identity.js'
import { gates, protocolOf } from '../../port/protocol.js'
import { type RoutingTable, readReplicas } from '../replication/route.js'
import type { CatchUpRequest, CatchUpResponse } from './catch-ups.js'
import type { LostReplicas } from './lost-replicas.js'

/** A client's acknowledged writes to one partition of a multi-master bucket. */
export interface PartitionWrites {
  readonly bucket: number
  readonly partition: number
  /** The fewest replicas that have acknowledged one of the writes. It may exceed their number. */
  readonly copies: number
  /** The monotonic time and the topology's epoch before the first of the writes. */
  readonly sinceMs: number
  readonly sinceEpoch: number
  /** Whether an earlier count has found the writes at all replicas. */
  readonly isConfirmed: boolean
}

interface Progress {
  readonly replicaEpoch: number
  /** For each replica, the `sources` of its latest response. */
  readonly sources: Map<MemberNumber, readonly MemberNumber[]>
}

/**
 * Counts the replicas that have a client's writes, from their answers to `CatchUpRequest`s
 * (docs/internals/cluster/repair.md#counting-copies). The caller sends the requests, and repeats them until the count
 * is high enough.
 *
 * A write is on `copies` of n replicas. So a replica has it once it has the records of n - copies + 1, none of which has
 * forgotten anything since the write. Each dead replica that has been replaced since may have taken one of the copies.
 */
export class CopyCount {
  readonly #written: readonly PartitionWrites[]
  readonly #onDisk: boolean
  readonly #lost: LostReplicas
  readonly #progress = new Map<PartitionWrites, Progress>()
  /** For each member that has answered: its ticket, and the latest time at which it can have forgotten writes. */
  readonly #members = new Map<MemberNumber, { ticket: number; forgotAtMs: number }>()

  constructor(written: readonly PartitionWrites[], onDisk: boolean, lost: LostReplicas) {
    this.#written = written
    this.#lost = lost
    this.#onDisk = onDisk
  }

  /** The number of replicas that certainly have all the writes. */
  count(routes: RoutingTable): number {
    return this.#written.reduce((count, each) => Math.min(count, this.#countOf(routes, each)), Number.POSITIVE_INFINITY)
  }

  /** The writes that are not known to be at all their replicas. */
  incomplete(routes: RoutingTable): PartitionWrites[] {
    return this.#written.filter(
      (each) => !each.isConfirmed && this.#countOf(routes, each) < replicasOf(routes, each).length,
    )
  }

  /** Returns the next request for each replica, with the function that takes its response. */
  polls(routes: RoutingTable): Poll[] {
    const byMember = new Map<MemberNumber, PartitionWrites[]>()
    for (const each of this.incomplete(routes))
      for (const member of replicasOf(routes, each)) {
        if (this.#isHolder(routes, each, member)) continue
        if (!byMember.has(member)) byMember.set(member, [])
        byMember.get(member)!.push(each)
      }
    return Array.from(byMember, ([member, written]) => {
      const progress = written.map((each) => this.#progressOf(routes, each))
      return {
        member,
        request: {
          ticket: this.#members.get(member)?.ticket,
          onDisk: this.#onDisk,
          partitions: written.map(({ partition, bucket }, i) => [partition, progress[i]!.replicaEpoch, bucket]),
        },
        onResponse: ({ ticket, sources, forgotAgoMs = Number.POSITIVE_INFINITY }, nowMs) => {
          const forgotAtMs = Math.max(nowMs - forgotAgoMs, this.#members.get(member)?.forgotAtMs ?? -Infinity)
          this.#members.set(member, { ticket, forgotAtMs })
          for (const [i, each] of progress.entries()) each.sources.set(member, sources[i]!)
        },
      }
    })
  }

  #progressOf(routes: RoutingTable, writes: PartitionWrites): Progress {
    const replicaEpoch = routes.replicaEpochOf(writes.partition)
    if (this.#progress.get(writes)?.replicaEpoch !== replicaEpoch)
      this.#progress.set(writes, { replicaEpoch, sources: new Map() })
    return this.#progress.get(writes)!
  }

  #countOf(routes: RoutingTable, writes: PartitionWrites): number {
    const replicas = replicasOf(routes, writes)
    // Replicas that a change of the bucket's n is adding may have nothing yet.
    if (writes.isConfirmed) return replicas.slice(0, routes.bucketByNumber(writes.bucket)!.change?.ownersMin).length
    const holders = replicas.filter((member) => this.#isHolder(routes, writes, member)).length
    return this.#onDisk ? holders : Math.max(holders, copiesOf(routes, writes))
  }

  #isHolder(routes: RoutingTable, writes: PartitionWrites, member: MemberNumber): boolean {
    const sources = this.#progressOf(routes, writes).sources.get(member) ?? []
    const replicas = replicasOf(routes, writes)
    // A node of an earlier release serves pulls, but no poll. It counts only along with all other replicas.
    const trustsSilent = protocolOf(routes.topology) < gates.bucketWaits.protocol && sources.length === replicas.length
    const intact = sources.filter((source) => {
      const answer = this.#members.get(source)
      return answer === undefined ? trustsSilent : answer.forgotAtMs < writes.sinceMs
    })
    const lost = this.#lost.countSince(writes.partition, routes.bucketByNumber(writes.bucket)!.n, writes.sinceEpoch)
    return intact.length > replicas.length - copiesOf(routes, writes) + lost
  }
}

export interface Poll {
  readonly member: MemberNumber
  readonly request: CatchUpRequest
  onResponse(response: CatchUpResponse, nowMs: number): void
}

const replicasOf = (routes: RoutingTable, { partition, bucket }: PartitionWrites): MemberNumber[] =>
  readReplicas(routes.route(partition, routes.bucketByNumber(bucket)!.n))

/** Returns how many of the current replicas have each of the writes. The bucket may have changed since. */
function copiesOf(routes: RoutingTable, writes: PartitionWrites): number {
  const { w, change } = routes.bucketByNumber(writes.bucket)!
  return Math.min(writes.copies, w, change?.copiesMin ?? w, replicasOf(routes, writes).length)
}
