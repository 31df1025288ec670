import { wallMsOf } from '@caskade/engine'
import type { ColdReceiver, SendCold } from '../../port/cold-messages.js'
import type { HistoryJournal } from '../../port/history-journal.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import { inWholeMs, type Now } from '../../port/now.js'
import { keepsMajority } from '../../port/partition-config.js'
import type { Topology } from '../../port/topology.js'
import { marksPartition } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { PackedReads } from '../packed/packed-reads.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { RoutingTable } from '../replication/route.js'
import { stateKey } from './mark-format.js'
import { Publication } from './publication.js'

/** Whether the history of this cluster gets the changes of multi-master buckets, if it has any. */
export const publishesChanges = (topology: Topology): boolean => topology.catalog?.value.history !== undefined

/**
 * Feeds the changes of multi-master buckets into the history (docs/internals/cluster/publication.md). It has a
 * `Publication` while the topology calls for one, and does nothing otherwise. `MultiMasterNode` owns it, and
 * `CoordinatedNode` runs its timer, because it needs the strong partitions.
 */
export class ChangeFeed implements ColdReceiver {
  readonly #deps: MultiMasterDeps
  readonly #reads: PackedReads
  readonly #send: SendCold
  #publication: Publication | undefined
  #publishedBefore = 0
  #hasJournal = false
  #wallMs = 0

  constructor(deps: MultiMasterDeps, reads: PackedReads, send: SendCold) {
    this.#deps = deps
    this.#reads = reads
    this.#send = send
    const { catalog } = deps.routes.topology
    if (this.#isNeeded) this.#begin()
    else if (catalog !== undefined) storeErrorOf(() => deps.store.get(marksPartition, stateKey) && this.#end())
  }

  /** Returns the age of this node's oldest unpublished change for each bucket that may have one, or for `allBuckets`. */
  agesAt(wallMs: number): [bucket: number, ms: number][] {
    const nowMs = Math.max(wallMs, this.#wallMs)
    return [...(this.#publication?.oldestByBucket() ?? [])].map(([bucket, sinceMs]) => [
      bucket,
      Math.max(1, Math.ceil(nowMs - (sinceMs || this.#wallMs || nowMs))),
    ])
  }

  /** Number of states that this node has published as a leader. */
  get published(): number {
    return this.#publishedBefore + (this.#publication?.publisher.published ?? 0)
  }

  /** Whether this node may have unpublished changes of the bucket's selected client keys. */
  hasMarks(bucket: string, isSelected: (key: Uint8Array) => boolean): boolean {
    return this.#publication?.hasMarks(this.#deps.routes.bucket(bucket)?.number ?? -1, isSelected) === true
  }

  get wakeAtMs(): number {
    return this.#publication?.wakeAtMs(this.#hasJournal) ?? Number.POSITIVE_INFINITY
  }

  onTimer(now: Now, journal: HistoryJournal | undefined): void {
    this.#hasJournal = journal !== undefined
    this.#wallMs = now.wallMs
    this.#publication?.onTimer(inWholeMs(now), journal)
  }

  receive(from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    this.#publication?.receive(from, type, body, now, member)
  }

  /** Switches to the topology in `deps.routes`. */
  adopt(before: RoutingTable): void {
    if (!this.#isNeeded) {
      if (this.#publication !== undefined) storeErrorOf(() => this.#end())
    } else if (this.#publication === undefined) this.#begin()
    else {
      this.#publication.adopt(before)
      this.#publication.reset(bucketsWithLostMajority(before.topology, this.#deps.routes.topology))
    }
  }

  get #isNeeded(): boolean {
    const { topology } = this.#deps.routes
    return topology.buckets.length > 0 && publishesChanges(topology)
  }

  #begin(): void {
    const { local, routes, config } = this.#deps
    const { since } = routes.topology.catalog!.value.history!
    // The history has begun without this node if `since` is set. Trimming raises `since`, but an isolated node's fence
    // stays below all its writes.
    const scanAfterMs = Math.max(1, Math.min(local.watermarks.fencedMs, wallMsOf(since) - config.clockSkewMaxMs))
    this.#publication = new Publication(this.#deps, this.#reads, this.#send, since === 0 ? undefined : scanAfterMs)
    local.marks = this.#publication
  }

  #end(): void {
    this.#publishedBefore = this.published
    this.#publication?.close()
    this.#deps.local.marks = this.#publication = undefined
    this.#deps.store.dropPartition(marksPartition)
  }
}

/** Returns the buckets of whose replicas `after` gives up a majority, which may have had the only copies of a state. */
function bucketsWithLostMajority(before: Topology, after: Topology): number[] {
  if (after.epoch !== before.epoch + 1) return []
  const gone = after.members
    .filter(({ state }) => state === 'leaving' || state === 'removed')
    .map(({ number }) => number)
  const buckets = before.claim.flatMap((replicas, partition) => {
    const lost = replicas.filter((member) => gone.includes(member) && !after.claim[partition]!.includes(member))
    if (lost.length === 0) return []
    const move = before.moves.find((each) => each.partition === partition)
    const hasMoved = move?.phase === 'readNew' && move.to.join() === after.claim[partition]!.join()
    return hasMoved ? [] : before.buckets.filter(({ n }) => !keepsMajority(replicas.slice(0, n), lost))
  })
  return [...new Set(buckets)].map(({ number }) => number)
}
