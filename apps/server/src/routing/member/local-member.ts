import { EventEmitter } from 'node:events'
import { partitionOfSlot, type RunningNode } from '@caskade/cluster'
import type { Now, PastKeyMove, Topology } from '@caskade/cluster/internal'
import type { Copying } from '@caskade/cluster/internal/changes'
import { type Catalog, slotOfKey, wallMsOf } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import { BucketTable } from '../../keyspace/bucket-table.js'
import { isInRange, rangeUnder } from '../../keyspace/keys.js'
import { type Deadline, RequestTimeouts } from '../request/request-timeouts.js'
import { ValueBudget, valueBudgetBytes } from '../request/value-budget.js'
import { isMinority } from './minority.js'
import { PeerRequests } from './peer-requests.js'

export interface MemberOptions {
  readonly readBudget?: ValueBudget
  readonly partitionCount: number
  /** A command fails if it has no reply this long after its arrival. */
  readonly requestTimeoutMs: number
  readonly clock: () => number
  readonly runtime: Runtime
}

/**
 * This node as a member of its cluster: its topology, buckets, protocol and peers. It wraps the `RunningNode`, and
 * exists on any node that can be part of a cluster, even while that node is still standalone (see `isClustered`).
 *
 * It runs no command, and refers to none of the objects that do.
 */
export class LocalMember {
  /** The cluster node. Must be set before the node receives commands. */
  node!: RunningNode
  readonly peers: PeerRequests = new PeerRequests(this)
  readonly timeouts: RequestTimeouts
  /**
   * Reports this node's removal from the cluster. `soon` fires when the node is leaving and leads no partition any
   * more.
   */
  readonly departure = new EventEmitter<{ soon: []; removed: [] }>()
  /** The buckets of the current topology, or `undefined` if there are none, so that all keys are strong. */
  buckets: BucketTable | undefined
  /** Returns the wall-clock time in milliseconds since the Unix epoch. */
  readonly clock: () => number
  readonly runtime: Runtime
  readonly partitionCount: number
  /** Called with the catalog (database-wide settings) of each new topology. Except for the first, `node.topology` already has it. */
  readonly catalogListeners: ((catalog: Catalog | undefined) => void)[] = []
  /** Called when this standalone node begins to join a cluster. */
  onJoining: (() => void) | undefined
  readonly readBudget: ValueBudget
  isClosed = false
  /** The requests that wait for the window of a key move. */
  readonly #held = new Set<() => void>()

  constructor({ partitionCount, requestTimeoutMs, clock, runtime, readBudget }: MemberOptions) {
    this.readBudget = readBudget ?? new ValueBudget(valueBudgetBytes, runtime)
    this.clock = clock
    this.runtime = runtime
    this.partitionCount = partitionCount
    this.timeouts = new RequestTimeouts(this, requestTimeoutMs)
  }

  /**
   * Waits up to `timeoutMs` for a restarted member to fetch the writes that it missed. `onWait` is not called on a
   * standalone node.
   */
  catchUp(timeoutMs: number, onWait: () => void): Promise<void> {
    if (this.isClustered) onWait()
    return this.node.catchUp(timeoutMs)
  }

  /** Transfers leadership of this node's partitions to other nodes. Returns `undefined` on a standalone node. */
  transferLeadership(timeoutMs: number, signal: AbortSignal): Promise<void> | undefined {
    return this.isClustered ? this.node.handOver(timeoutMs, signal) : undefined
  }

  /** Called by the cluster node with each new topology. */
  adopt(topology: Topology): void {
    const heldFrom = this.buckets?.held?.gte.join()
    this.buckets = topology.prefixes && new BucketTable(topology)
    for (const listener of this.catalogListeners) listener(topology.catalog?.value)
    if (this.#held.size > 0 && this.buckets?.held?.gte.join() !== heldFrom) for (const release of this.#held) release()
  }

  /** Whether a move of the key is in progress, or may have ended after this wall-clock time. */
  hasMovedSince(key: Uint8Array, sinceMs: number): boolean {
    const hasKey = ({ prefix, endTime }: PastKeyMove): boolean =>
      wallMsOf(endTime) > sinceMs && isInRange(key, rangeUnder(Buffer.from(prefix)))
    return this.buckets?.isMoving(key) === true || this.node.topology?.pastKeyMoves?.some(hasKey) === true
  }

  /** Waits until the current window of a key move has ended, but no longer than the deadline. */
  windowEnded({ atMs }: Deadline): Promise<void> {
    if (this.buckets?.held === undefined) return Promise.resolve()
    return new Promise((resolve) => {
      const release = (): void => {
        this.#held.delete(release)
        cancel()
        resolve()
      }
      const cancel = this.runtime.after(Math.max(0, atMs - this.runtime.nowMs()), release)
      this.#held.add(release)
    })
  }

  close(): Promise<void> {
    this.isClosed = true
    return this.node.close()
  }

  /**
   * Whether this node is a cluster member. A standalone node has all records in its own store, which commands use
   * directly.
   */
  get isClustered(): boolean {
    return !this.node.isAlone
  }

  /** False while the node is standalone, or is still becoming a member. */
  get hasTopology(): boolean {
    return this.node.topology !== undefined
  }

  get now(): Now {
    return this.node.now
  }

  partitionOf(key: Uint8Array, start: number, end: number): number {
    return partitionOfSlot(slotOfKey(key, start, end), this.partitionCount)
  }

  /** The other nodes that are not considered dead. */
  get livingOthers(): number[] {
    return this.node.strong?.livingOthers ?? []
  }

  /**
   * Whether the cluster has other members, but this node has not yet started communicating with them. This state can
   * persist if this node's disk is full.
   */
  get isStartingMember(): boolean {
    return this.node.strong === undefined && (this.node.topology?.members.length ?? 0) > 1
  }

  /** Whether this node reaches too few peers to serve most keys. */
  get isCutOff(): boolean {
    return this.isStartingMember || this.isInMinority
  }

  /**
   * Whether this node is on the minority side of a network partition. Unlike `isCutOff`, it is false while a node is
   * still becoming a member, which is a short delay that clients can wait out.
   */
  get isInMinority(): boolean {
    const { topology, strong, member } = this.node
    if (topology === undefined || strong === undefined) return false
    return strong.dead.length > 0 && isMinority(topology, [member, ...strong.livingOthers])
  }

  /** Whether enough peers respond now for most keys. Unlike `isInMinority`, it does not wait for the failure detector. */
  async reachesQuorum(): Promise<boolean> {
    const responding = await this.peers.responding()
    const { topology, member } = this.node
    return topology === undefined || !isMinority(topology, [member, ...responding])
  }

  /**
   * Runs a read of the local replica. Returns `undefined` if the read hit corruption that is being healed, in which
   * case another replica must answer.
   */
  unlessDamaged<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (this.node.strong?.isHealing !== true) throw error
      return undefined
    }
  }

  /** Progress of the snapshots that this node is sending to new replicas. */
  get copying(): Copying {
    return this.node.strong?.copying(this.node.records.stats().keysEstimate) ?? { copied: {}, sentBytes: 0 }
  }

  /**
   * Number of followers that are guaranteed to have every acknowledged write: a majority minus the leader, in the
   * partition with the fewest replicas.
   */
  get guaranteedFollowers(): number {
    const { topology } = this.node
    if (!this.isClustered || topology === undefined) return 0
    let followers = Number.POSITIVE_INFINITY
    for (const configs of topology.rows)
      for (const { owners } of configs) followers = Math.min(followers, owners.length >> 1)
    return followers
  }
}
