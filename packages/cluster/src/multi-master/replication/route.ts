import type { MemberNumber, NodeId } from '../../port/identity.js'
import { type Bucket, type Member, presentMembers, type Topology } from '../../port/topology.js'
import { membersMax } from './quorum.js'

/**
 * The nodes that take part in requests of one partition, prepared for quorum counting. Shared by all requests and
 * immutable.
 */
export interface Route {
  readonly partition: number
  /** The epoch since which these are the owners. Two nodes with the same value have the same owners. */
  readonly replicaEpoch: number
  readonly n: number
  /** All owners; during a move the old ones first. Bit i of a mask stands for `members[i]`. */
  readonly members: readonly MemberNumber[]
  /** The mask of all members. */
  readonly membersMask: number
  /**
   * A read needs r answers in each of `readSets`, a write w in each of `writeSets`. During a move there are two write
   * sets.
   */
  readonly readSets: readonly number[]
  readonly writeSets: readonly number[]
  /** `writeSets` without those that will drop their records because the bucket's n is being lowered. */
  readonly retainedSets: readonly number[]
  /**
   * The places in `members` of those that may mint: the read set, which has the whole partition. The usual minter is
   * first. It is the leader of the strong partition if possible, because clients send their requests there.
   */
  readonly minters: readonly number[]
  /** The members that keep hints for unreachable owners, in order of preference. */
  readonly fallbacks: readonly MemberNumber[]
}

/** The mask of one member. 0 if it is not an owner. */
export function bitOf({ members }: Route, member: MemberNumber): number {
  for (let i = 0; i < members.length; i++) if (members[i] === member) return 1 << i
  return 0
}

/** An index of one topology for fast access by every request. Built for each epoch. */
export class RoutingTable {
  readonly topology: Topology
  readonly #members = new Map<MemberNumber, Member>()
  readonly #byId: ReadonlyMap<NodeId, Member>
  readonly #buckets = new Map<string, Bucket>()
  readonly #bucketNumbers: (Bucket | undefined)[] = []
  /** By n, then by partition. Created on demand. */
  readonly #routes: (Route | undefined)[][] = []
  /** The same by the number of a bucket that is being altered. */
  readonly #alteredRoutes: (Route | undefined)[][] = []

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

  /** The present member with this node id. */
  memberOf(id: NodeId): Member | undefined {
    return this.#byId.get(id)
  }

  bucket(name: string): Bucket | undefined {
    return this.#buckets.get(name)
  }

  bucketByNumber(number: number): Bucket | undefined {
    return this.#bucketNumbers[number]
  }

  /** See `Route.replicaEpoch`. */
  replicaEpochOf(partition: number): number {
    return this.topology.changedAt?.[partition] ?? 1
  }

  route(partition: number, n: number): Route {
    this.#routes[n] ??= []
    this.#routes[n][partition] ??= routeOf(this.topology, partition, n)
    return this.#routes[n][partition]
  }

  /** As `route`, with the `minters` and `retainedSets` of this bucket. */
  writeRoute(partition: number, { number, n, change }: Bucket): Route {
    if (change === undefined) return this.route(partition, n)
    this.#alteredRoutes[number] ??= []
    this.#alteredRoutes[number][partition] ??= routeOf(this.topology, partition, n, change)
    return this.#alteredRoutes[number][partition]
  }
}

function routeOf(topology: Topology, partition: number, n: number, change?: Bucket['change']): Route {
  const current = (topology.claim[partition] ?? []).slice(0, n)
  const move = topology.moves.find((each) => each.partition === partition)
  const next = move?.to.slice(0, n)
  const members = [...new Set([...current, ...(next ?? [])])]
  if (members.length > membersMax)
    throw new RangeError(`partition ${partition} has ${members.length} owners, at most ${membersMax} are possible`)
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
    retainedSets: change ? [current, next ?? current].map((replicas) => mask(replicas.slice(0, change.n))) : writeSets,
    minters: readers
      .slice(0, change?.ownersMin)
      .toSorted((a, b) => Number(b === leader) - Number(a === leader))
      .map((each) => members.indexOf(each)),
    fallbacks: fallbacksOf(topology, partition, members),
  }
}

/** All other members that are up. The first one differs between partitions, so that hints are spread over all nodes. */
function fallbacksOf(topology: Topology, partition: number, replicas: readonly MemberNumber[]): MemberNumber[] {
  const others = topology.members
    .filter(({ number, state }) => state === 'up' && !replicas.includes(number))
    .map(({ number }) => number)
    .toSorted((a, b) => a - b)
  const first = others.length === 0 ? 0 : partition % others.length
  return [...others.slice(first), ...others.slice(0, first)]
}
