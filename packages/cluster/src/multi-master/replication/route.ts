import type { MemberNumber, NodeId } from '../../port/identity.js'
import { type Bucket, type Member, presentMembers, type Topology } from '../../port/topology.js'
import { membersMax } from './quorum.js'

/**
 * A partition's preference list: its replicas and fallback nodes, with bit masks for quorum counting. It is immutable,
 * and shared by all requests.
 */
export interface Route {
  readonly partition: number
  /**
   * Topology epoch of the last change to the partition's replica set. Two nodes with the same value agree on the
   * replicas.
   */
  readonly replicaEpoch: number
  readonly n: number
  /** All replicas, with the old set first during a move. Bit i of a mask stands for `members[i]`. */
  readonly members: readonly MemberNumber[]
  /** The mask of all members. */
  readonly membersMask: number
  /**
   * Replica sets as bit masks. A read needs r responses from each of `readSets`, and a write needs w from each of
   * `writeSets`. While the partition moves, both the old and the new replicas form a write set.
   */
  readonly readSets: readonly number[]
  readonly writeSets: readonly number[]
  /**
   * The write sets as bit masks, limited to the replicas that keep their records whether a change of the bucket's `n`
   * finishes or is taken back. They differ from `writeSets` only during such a change.
   */
  readonly retainedSets: readonly number[]
  /**
   * Indexes in `members` of the replicas that may coordinate writes. Only replicas that serve reads qualify, because
   * they hold the entire partition.
   *
   * The preferred replica comes first. If possible, that is the leader of the same partition number for strongly
   * consistent keys, because clients send their requests to that node.
   */
  readonly minters: readonly number[]
  /** The members that store hints for unreachable replicas, in order of preference. */
  readonly fallbacks: readonly MemberNumber[]
}

/** Returns the member's bit in the route's masks, or 0 if it is not a replica. */
export function bitOf({ members }: Route, member: MemberNumber): number {
  for (let i = 0; i < members.length; i++) if (members[i] === member) return 1 << i
  return 0
}

/** Returns the mask of the route's members that pass the test. */
export const maskOf = ({ members }: Route, test: (member: MemberNumber) => boolean): number =>
  members.reduce((mask, member, i) => (test(member) ? mask | (1 << i) : mask), 0)

/** Returns the replicas that serve reads. These hold the entire partition, unlike a node to which it is still being copied. */
export const readReplicas = ({ members, readSets }: Route): MemberNumber[] =>
  members.filter((_, index) => readSets[0]! & (1 << index))

/**
 * An index of one topology, in which requests look up members, buckets and each partition's preference list (`Route`).
 * `MultiMasterNode` builds a new table for each topology epoch, so the lists are computed on demand and cached without
 * invalidation.
 */
export class RoutingTable {
  readonly topology: Topology
  readonly #members = new Map<MemberNumber, Member>()
  readonly #byId: ReadonlyMap<NodeId, Member>
  readonly #buckets = new Map<string, Bucket>()
  readonly #bucketNumbers: (Bucket | undefined)[] = []
  /** Cache of preference lists, indexed by replication factor and then by partition. */
  readonly #routes: (Route | undefined)[][] = []
  /**
   * Cache of the preference lists for writes to buckets whose settings are being changed, indexed by bucket number and
   * then by partition.
   */
  readonly #alteredRoutes: (Route | undefined)[][] = []
  /** Cache for `isReplica`, indexed by member, replication factor and partition. 0 means unknown, 1 no, and 2 yes. */
  readonly #isReplica: Uint8Array[][] = []
  readonly #lists = new Map<string, readonly number[]>()

  constructor(topology: Topology) {
    this.topology = topology
    this.#byId = presentMembers(topology)
    for (const member of topology.members) this.#members.set(member.number, member)
    for (const bucket of topology.buckets) {
      this.#buckets.set(bucket.name, bucket)
      this.#bucketNumbers[bucket.number] = bucket
    }
  }

  get epoch(): number {
    return this.topology.epoch
  }

  member(number: MemberNumber): Member | undefined {
    return this.#members.get(number)
  }

  /** Returns the current member with this node id. */
  memberOf(id: NodeId): Member | undefined {
    return this.#byId.get(id)
  }

  bucket(name: string): Bucket | undefined {
    return this.#buckets.get(name)
  }

  bucketByNumber(number: number): Bucket | undefined {
    return this.#bucketNumbers[number]
  }

  /** Returns the topology epoch of the last change to the partition's replica set. */
  replicaEpochOf(partition: number): number {
    return this.topology.changedAt?.[partition] ?? 1
  }

  /** Whether the member is one of the partition's `n` replicas. Unlike `route`, it needs no object for the partition. */
  isReplica(member: MemberNumber, partition: number, n: number): boolean {
    this.#isReplica[member] ??= []
    this.#isReplica[member][n] ??= new Uint8Array(this.topology.partitions)
    const known = this.#isReplica[member][n]
    if (known[partition] === 0) known[partition] = this.route(partition, n).members.includes(member) ? 2 : 1
    return known[partition] === 2
  }

  route(partition: number, n: number): Route {
    this.#routes[n] ??= new Array(this.topology.partitions).fill(undefined)
    this.#routes[n][partition] ??= this.#withSharedLists(routeOf(this.topology, partition, n))
    return this.#routes[n][partition]
  }

  /** Makes routes share their equal lists, so that those stay in the CPU cache. */
  #withSharedLists(route: Route): Route {
    const shared = (list: readonly number[]): readonly number[] => {
      const name = list.join()
      if (!this.#lists.has(name)) this.#lists.set(name, list)
      return this.#lists.get(name)!
    }
    return {
      ...route,
      members: shared(route.members),
      readSets: shared(route.readSets),
      writeSets: shared(route.writeSets),
      retainedSets: shared(route.retainedSets),
      minters: shared(route.minters),
    }
  }

  /**
   * Returns the partition's preference list for writes to a bucket. It equals the result of `route`, unless the
   * bucket's settings are being changed. It may then have fewer replicas that can coordinate writes (`minters`) or will
   * keep their records (`retainedSets`).
   */
  writeRoute(partition: number, { number, n, change }: Bucket): Route {
    if (change === undefined) return this.route(partition, n)
    this.#alteredRoutes[number] ??= []
    this.#alteredRoutes[number][partition] ??= routeOf(this.topology, partition, n, change)
    return this.#alteredRoutes[number][partition]
  }
}

/** Returns, by partition, the buckets whose reads the member serves in the topology `after`, but did not `before`. */
export function gainedBuckets(before: RoutingTable, after: RoutingTable, member: MemberNumber): Map<number, number[]> {
  const serves = (route: Route): boolean => (route.readSets[0]! & bitOf(route, member)) !== 0
  const gained = new Map<number, number[]>()
  for (const partition of after.topology.claim.keys()) {
    if (after.replicaEpochOf(partition) <= before.epoch) continue
    const buckets = before.topology.buckets.filter(
      ({ number, n }) =>
        serves(after.route(partition, after.bucketByNumber(number)?.n ?? 0)) && !serves(before.route(partition, n)),
    )
    if (buckets.length > 0)
      gained.set(
        partition,
        buckets.map(({ number }) => number),
      )
  }
  return gained
}

function routeOf(topology: Topology, partition: number, n: number, change?: Bucket['change']): Route {
  const current = (topology.claim[partition] ?? []).slice(0, n)
  const move = topology.moves.find((each) => each.partition === partition)
  const next = move?.to.slice(0, n)
  const members = [...new Set([...current, ...(next ?? [])])]
  if (members.length > membersMax)
    throw new RangeError(
      `partition ${partition} has ${members.length} replicas, but at most ${membersMax} are supported`,
    )
  const mask = (replicas: readonly MemberNumber[]) =>
    replicas.reduce((set, each) => set | (1 << members.indexOf(each)), 0)
  const writeSets = next === undefined ? [mask(current)] : [mask(current), mask(next)]
  const readers = move?.phase === 'readNew' ? next! : current
  const leader = topology.rows[partition]?.at(-1)?.leader
  return {
    partition,
    replicaEpoch: topology.changedAt?.[partition] ?? 1,
    n: current.length,
    members,
    membersMask: 2 ** members.length - 1,
    readSets: [mask(readers)],
    writeSets,
    retainedSets: change
      ? [current, next ?? current].map((replicas) => mask(replicas.slice(0, change.ownersMin)))
      : writeSets,
    minters: readers
      .slice(0, change?.ownersMin)
      .toSorted((a, b) => Number(b === leader) - Number(a === leader))
      .map((each) => members.indexOf(each)),
    fallbacks: fallbacksOf(topology, partition, members),
  }
}

/**
 * Returns all members that are up and are not replicas. The list is rotated by partition, so that hints spread over all
 * nodes.
 */
function fallbacksOf(topology: Topology, partition: number, replicas: readonly MemberNumber[]): MemberNumber[] {
  const others = topology.members
    .filter(({ number, state }) => state === 'up' && !replicas.includes(number))
    .map(({ number }) => number)
    .toSorted((a, b) => a - b)
  const first = others.length === 0 ? 0 : partition % others.length
  return [...others.slice(first), ...others.slice(0, first)]
}
