import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type Bucket, isDeleted } from '../../port/topology.js'
import { isReachable, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { countBits, fewestCopies } from '../replication/quorum.js'
import { bitOf, maskOf, type Route } from '../replication/route.js'
import { PullFindings } from './deleted-value-remover.js'
import type { LossReports } from './loss-reports.js'
import type { PullScheduler, PullSource } from './pull-scheduler.js'

const checkEveryMs = 200
/** Delay after a failed pull, and between checks while all partitions wait for absent replicas. */
const retryMs = 1000
/** Each partition needs its hash tree, and building many at once would delay requests. */
const partitionsMax = 8

/**
 * The state of the comparison with one replica.
 * - `compared`: this node has all that the replica has. After `unverified`, the replica may have forgotten writes too.
 * - `damaged`: the replica is refetching the partition, and cannot be compared yet.
 */
type SourceState = 'compared' | 'unverified' | 'damaged'

/** The comparisons of one partition. They hold only for the replicas of `replicaEpoch`. */
interface Progress {
  readonly replicaEpoch: number
  readonly sources: Map<string, SourceState>
  retryAtMs: number
}

const nameOf = ({ n, member }: PullSource): string => `${n} ${member}`

/**
 * Compares the `UnverifiedPartitions` with their other replicas, and fetches what differs
 * (docs/internals/cluster/repair.md#after-a-power-cut). `Repair` drives it.
 *
 * A bucket is verified in a partition once the replicas that were not compared cannot have the only copy of an
 * acknowledged write. While a dead one can, the node reports a possible loss. If that replica is given up, the
 * bucket is verified without it, and the report stays.
 */
export class Verification {
  readonly #deps: MultiMasterDeps
  readonly #pulls: Pick<PullScheduler, 'pull'>
  readonly #losses: LossReports
  readonly #progress = new Map<number, Progress>()
  /** For each partition that cannot be verified now, the replica that it waits for. */
  readonly #awaited = new Map<number, MemberNumber>()
  readonly #pulling = new Set<number>()
  /** The partitions that this round has yet to compare, the next one last. */
  #queue: number[] = []
  #checkAtMs = 0

  constructor(deps: MultiMasterDeps, pulls: Pick<PullScheduler, 'pull'>, losses: LossReports) {
    this.#deps = deps
    this.#pulls = pulls
    this.#losses = losses
  }

  get wakeAtMs(): number {
    if (this.#queue.length > 0 && this.#pulling.size < partitionsMax) return 0
    return this.#deps.unverified.isSettled ? Number.POSITIVE_INFINITY : this.#checkAtMs
  }

  /** The partitions in which a dead or damaged replica may have the only copy of an acknowledged write. */
  get awaited(): ReadonlyMap<number, MemberNumber> {
    return this.#awaited
  }

  /** Number of unverified partitions in which this node is a replica. */
  get partitions(): number {
    return this.#deps.unverified.partitions.filter((each) => this.#bucketsOf(each).length > 0).length
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    const { unverified } = this.#deps
    if (now.monotonicMs >= this.#checkAtMs) {
      for (const partition of unverified.partitions) this.#evaluate(partition)
      this.#checkAtMs = now.monotonicMs + (this.#awaited.size === unverified.size ? retryMs : checkEveryMs)
      unverified.store()
      if (this.#queue.length === 0) this.#queue = unverified.partitions.reverse()
    }
    while (this.#queue.length > 0 && this.#pulling.size < partitionsMax) this.#compare(this.#queue.pop()!, now)
  }

  /** Returns the partition's unverified buckets of which this node is a replica, or is becoming one. */
  #bucketsOf(partition: number): Bucket[] {
    const { routes, unverified, self } = this.#deps
    return routes.topology.buckets.filter(
      (bucket) =>
        unverified.has(partition, bucket) &&
        !isDeleted(routes.topology, bucket) &&
        routes.route(partition, bucket.n).members.includes(self),
    )
  }

  #progressOf(partition: number): Progress {
    const replicaEpoch = this.#deps.routes.replicaEpochOf(partition)
    if (this.#progress.get(partition)?.replicaEpoch !== replicaEpoch)
      this.#progress.set(partition, { replicaEpoch, sources: new Map(), retryAtMs: 0 })
    return this.#progress.get(partition)!
  }

  /** Returns the other replicas that serve the bucket's reads, and are in one of these states. */
  #replicasIn(route: Route, { n }: Bucket, ...states: (SourceState | undefined)[]): number {
    const { sources } = this.#progressOf(route.partition)
    const isIn = (member: MemberNumber): boolean =>
      member !== this.#deps.self && states.includes(sources.get(nameOf({ n, member })))
    return route.readSets[0]! & maskOf(route, isIn)
  }

  /** Marks the partition's buckets that are verified, and reports those that wait for a replica. */
  #evaluate(partition: number): void {
    const { routes, self, unverified, handshake } = this.#deps
    let awaited: MemberNumber | undefined
    for (const bucket of this.#bucketsOf(partition)) {
      const route = routes.route(partition, bucket.n)
      // The target of a move is verified once it serves reads, because the move may count on records that it has lost.
      if (!(route.readSets[0]! & bitOf(route, self))) continue
      const forgetful = bitOf(route, self) | this.#replicasIn(route, bucket, 'unverified')
      const mayHaveOnlyCopy = (replicas: number): boolean =>
        replicas !== 0 && countBits(replicas | forgetful) >= fewestCopies(bucket)
      const memberOf = (replicas: number): MemberNumber => route.members.find((_, i) => replicas & (1 << i))!
      const left = this.#replicasIn(route, bucket, undefined, 'damaged')
      const dead = left & maskOf(route, (member) => !isReachable(this.#deps, member))
      const givenUp = dead & maskOf(route, (member) => ['leaving', 'removed'].includes(routes.member(member)!.state))
      const absent = dead | this.#replicasIn(route, bucket, 'damaged')
      if (!mayHaveOnlyCopy(left) || (unverified.isPrecaution && left === absent))
        unverified.markVerified(partition, bucket)
      else if (left === givenUp) {
        this.#losses.report(partition, [bucket], reasonFor(memberOf(givenUp), 'was given up'))
        unverified.markVerified(partition, bucket)
      } else if (mayHaveOnlyCopy(absent) && !unverified.isPrecaution) awaited ??= memberOf(absent & ~givenUp || absent)
    }
    if (awaited === undefined) this.#awaited.delete(partition)
    else {
      if (!this.#awaited.has(partition)) this.#losses.warn(partition, reasonFor(awaited, 'is dead or damaged'))
      this.#awaited.set(partition, awaited)
    }
    if (!handshake.hasLatestTopology) return
    // A deleted bucket has only tombstones, and must not hold up a move.
    for (const bucket of routes.topology.buckets)
      if (unverified.has(partition, bucket) && isDeleted(routes.topology, bucket))
        unverified.markVerified(partition, bucket)
    if (this.#bucketsOf(partition).length > 0) return
    unverified.delete(partition)
    this.#progress.delete(partition)
  }

  /** Pulls from the partition's reachable replicas that are not compared yet. */
  #compare(partition: number, now: Now): void {
    const { routes, self } = this.#deps
    const buckets = this.#bucketsOf(partition)
    if (buckets.length === 0 || this.#pulling.has(partition)) return
    const progress = this.#progressOf(partition)
    if (now.monotonicMs < progress.retryAtMs) return
    const sources = new Map<string, PullSource>()
    for (const bucket of buckets) {
      const route = routes.route(partition, bucket.n)
      const left = route.readSets[0]! & bitOf(route, self) && this.#replicasIn(route, bucket, undefined, 'damaged')
      for (const [i, member] of route.members.entries())
        if (left & (1 << i) && isReachable(this.#deps, member))
          sources.set(nameOf({ n: bucket.n, member }), { n: bucket.n, member })
    }
    let running = sources.size
    if (running > 0) this.#pulling.add(partition)
    for (const [name, source] of sources) {
      const findings = new PullFindings()
      const onDone = (isComplete: boolean): void => {
        if (isComplete) progress.sources.set(name, findings.unverified.size > 0 ? 'unverified' : 'compared')
        else if (findings.incomplete.size > 0) progress.sources.set(name, 'damaged')
        else progress.sources.delete(name)
        if (!isComplete) progress.retryAtMs = now.monotonicMs + retryMs
        if (--running === 0) this.#pulling.delete(partition)
        this.#evaluate(partition)
      }
      this.#pulls.pull(partition, [source], 'verify', onDone, findings)
    }
  }
}

const reasonFor = (member: MemberNumber, state: string): string =>
  `this node may have lost its last multi-master writes, and node ${member} may have their only other copy, but ${state}`
