import type { MemberNumber } from '../../port/identity.js'
import type { Bucket } from '../../port/topology.js'
import { isScanComplete } from '../listing/scan-quorum.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { countBits } from '../replication/quorum.js'
import { bitOf, type Route, type RoutingTable } from '../replication/route.js'
import type { EntriesResponse } from './index-messages.js'

/** The entries that a quorum of every partition has, in the order of the query. */
export interface Candidates {
  readonly keys: string[]
  /** The key up to which `keys` is complete, or `undefined` at the end of the range. */
  readonly last: string | undefined
}

type Gaps = Pick<EntriesResponse, 'refused' | 'unverified' | 'unbuilt'>

/** By replication factor, one route for each set of replicas. Many partitions share a set. */
const distinctRoutes = new WeakMap<RoutingTable, Route[][]>()

function distinctRoutesOf(routes: RoutingTable, n: number): Route[] {
  const cached = distinctRoutes.get(routes) ?? []
  distinctRoutes.set(routes, cached)
  const nameOf = ({ members, readSets, writeSets }: Route): string => {
    const membersOf = (set: number) => members.filter((_, i) => set & (1 << i)).sort()
    return [...readSets, ...writeSets].map(membersOf).join(' ')
  }
  cached[n] ??= [
    ...new Map(routes.topology.claim.map((_, i) => routes.route(i, n)).map((route) => [nameOf(route), route])).values(),
  ]
  return cached[n]
}

/**
 * Collects the nodes' responses to one `EntriesRequest`, until each partition has the replicas that a listing needs.
 * Every acknowledged write then has its entries in a response.
 */
export class IndexQuorum {
  /** The live replicas of the bucket, in ascending order. */
  readonly members: readonly MemberNumber[]
  /** See `QuorumScanRange.atMajority`. */
  atMajority = false
  readonly #deps: MultiMasterDeps
  readonly #routes: RoutingTable
  readonly #bucket: Bucket
  readonly #isFirstBuild: boolean
  readonly #partitions: ReadonlySet<number> | undefined
  /** The sets of replicas that must each have a quorum. */
  readonly #sets: readonly Route[]
  readonly #responses = new Map<MemberNumber, EntriesResponse>()
  /** For the partitions that a response does not fully cover, the masks of such replicas. */
  readonly #gaps = new Map<number, Record<keyof Gaps, number>>()

  /**
   * With `isFirstBuild`, a bucket whose quorums do not overlap waits for the replicas that are building the index.
   * `partitions` is that of the request.
   */
  constructor(deps: MultiMasterDeps, bucket: Bucket, isFirstBuild: boolean, partitions?: readonly number[]) {
    this.#deps = deps
    this.#routes = deps.routes
    this.#bucket = bucket
    this.#isFirstBuild = isFirstBuild
    this.#partitions = partitions && new Set(partitions)
    this.#sets = partitions?.map((each) => deps.routes.route(each, bucket.n)) ?? distinctRoutesOf(deps.routes, bucket.n)
    const all = new Set<MemberNumber>()
    for (const { members } of this.#sets) for (const member of members) all.add(member)
    this.members = [...all].filter((member) => isAlive(deps, member)).sort((a, b) => a - b)
  }

  /** Returns how many entries each node must send, so that together they most likely have the next `limit`. */
  shareOf(limit: number): number {
    const expected = limit * Math.min(1, this.#bucket.n / this.members.length)
    return Math.min(limit, Math.ceil(expected + 3 * Math.sqrt(expected)) + 1)
  }

  add(member: MemberNumber, response: EntriesResponse): void {
    this.#responses.set(member, response)
    for (const kind of ['refused', 'unverified', 'unbuilt'] as const)
      for (const partition of response[kind]) {
        const bit = bitOf(this.#routes.route(partition, this.#bucket.n), member)
        if (bit === 0 || this.#partitions?.has(partition) === false) continue
        if (!this.#gaps.has(partition)) this.#gaps.set(partition, { refused: 0, unverified: 0, unbuilt: 0 })
        this.#gaps.get(partition)![kind] |= bit
      }
  }

  get isComplete(): boolean {
    const { n } = this.#bucket
    if (!this.#sets.every((route) => this.#hasEnough(route, 0, 0, 0))) return false
    for (const [partition, { refused, unverified, unbuilt }] of this.#gaps)
      if (!this.#hasEnough(this.#routes.route(partition, n), refused, unverified, unbuilt)) return false
    return true
  }

  /** Whether a replica has responded that it has yet to index one of the partitions. */
  get isBuilding(): boolean {
    return this.#gaps.values().some(({ unbuilt }) => unbuilt !== 0)
  }

  /** Counts the replicas that serve reads of the partition, and have responded with its entries. */
  readersOf(partition: number): number {
    const route = this.#routes.route(partition, this.#bucket.n)
    const { refused = 0, unbuilt = 0 } = this.#gaps.get(partition) ?? {}
    return countBits(this.#respondedIn(route) & route.readSets[0]! & ~(refused | unbuilt))
  }

  #respondedIn(route: Route): number {
    let responded = 0
    for (let i = 0; i < route.members.length; i++) if (this.#responses.has(route.members[i]!)) responded |= 1 << i
    return responded
  }

  #hasEnough(route: Route, refused: number, unverifiedMask: number, unbuilt: number): boolean {
    const responded = this.#respondedIn(route) & ~(refused | unbuilt)
    const unverified = unverifiedMask & responded
    // A replica that is building has its records, so it may have the only copy of a write that another has forgotten.
    const isAwaited = this.#isFirstBuild || unverified !== 0
    const progress = { route, responded, unverified, refused: isAwaited ? refused : refused | unbuilt }
    return isScanComplete(this.#deps, this.#bucket, progress, this.atMajority)
  }

  /** Merges the responses. Beyond the earliest of their ends, one of them may lack an entry. */
  candidates(limit: number, reverse: boolean): Candidates {
    const responses = [...this.#responses.values()]
    const inOrder = (keys: string[]): string[] => (reverse ? keys.sort().reverse() : keys.sort())
    const [end] = inOrder(responses.flatMap(({ last }) => last ?? []))
    const all = inOrder([...new Set(responses.flatMap(({ entries }) => entries))])
    const keys = end === undefined ? all : all.filter((key) => (reverse ? key >= end : key <= end))
    return keys.length > limit ? { keys: keys.slice(0, limit), last: keys[limit - 1] } : { keys, last: end }
  }
}
