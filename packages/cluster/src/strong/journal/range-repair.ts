import type { MemberNumber } from '../../port/identity.js'
import { activeReplicas } from '../../port/partition-config.js'
import { allKeys, type KeyRanges, lowerKey, rangesFrom } from './key-ranges.js'
import type { LeaderRole } from './leader-role.js'
import type { LeaderState } from './leader-state.js'
import { canRollForward, emptyCopy, patchRange, type RangePatch, respondToRangeRequest } from './range-records.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'
import type { RangeCopy, RangeRequest, RangeResponse, RepairNotice } from './strong-message.js'

/**
 * Records fetched from a lagging replica are brought up to date by replaying local journal entries. This is the maximum
 * number of entries replayed for one `RangeResponse`. It applies only if that replica can catch up, because a later
 * request then gets newer records.
 */
const replayedEntriesMax = 16_384
/** Interval at which the progress of a long repair is saved. */
const saveEveryMs = 5000

/** The repair of one partition. */
interface PartitionRepair {
  /** Index into the replicas from which the damaged range can be fetched. It advances when one of them cannot help. */
  sourceIndex: number
  /** Number of useless responses and timeouts since the last progress. */
  failures: number
  retriesAtMs: number
  /**
   * Used only by a leader, which merges the readable records of replicas whose copies are also corrupt. Maps each such
   * replica to the key up to which its records have been merged.
   */
  readonly merged: Map<MemberNumber, string>
}

/** A node from which records are fetched. It has at most one request in flight, which covers many partitions. */
interface RepairSource {
  request: RangeRequest | undefined
  timesOutAtMs: number
  timeouts: number
  /**
   * Earliest time for the next request to this node. The pause limits the repair rate to `passBytesPerSecond`. It
   * applies only to partitions that the local node does not lead, because no client waits for their repair.
   */
  pausesUntilMs: number
}

/**
 * Repairs damaged key ranges in place, from any replica whose copy of them is intact (strong.md, rules 39 to 41). It
 * also serves the range requests of other nodes. `Healing` starts repairs, and `StrongNode` calls `work` for one
 * bounded step per turn.
 *
 * The node keeps its journal and continues to acknowledge entries, so no quorum waits for a follower's repair. A range
 * stays marked as damaged in the journal until the store has fsynced its repair.
 */
export class RangeRepair {
  /** Why a partition that this node leads cannot be repaired now. */
  blockedReason: string | undefined
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #leaderRole: LeaderRole
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #markDirty: (replica: Replica) => void
  readonly #repairs = new Map<Replica, PartitionRepair>()
  readonly #sources = new Map<MemberNumber, RepairSource>()
  /**
   * Received repair requests and responses, keyed by message kind and sender. Each needs a store scan, so only one is
   * handled per event loop turn.
   */
  readonly #inbox = new Map<string, { from: MemberNumber; message: RangeRequest | RangeResponse }>()
  /** The partitions that other nodes are repairing. */
  readonly #peerRepairs = new Map<
    MemberNumber,
    { readonly partitions: ReadonlySet<number>; readonly untilMs: number }
  >()
  /** The progress to save once the store is fsynced up to `lsn`: the ranges that each replica has left to repair. */
  #saving: { readonly lsn: number; readonly left: ReadonlyMap<Replica, KeyRanges> } | undefined
  #savedAtMs = 0
  #nextCheckAtMs = 0
  #requests: number

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    leaderRole: LeaderRole,
    replicas: readonly (Replica | undefined)[],
    markDirty: (replica: Replica) => void,
  ) {
    this.#deps = deps
    this.#data = data
    this.#leaderRole = leaderRole
    this.#replicas = replicas
    this.#markDirty = markDirty
    this.#requests = deps.boot * 2 ** 30
  }

  /**
   * Starts or restarts a partition's repair. Call it whenever its damaged ranges grow, or this node starts leading it.
   */
  begin(replica: Replica): void {
    this.#repairs.set(replica, { sourceIndex: 0, failures: 0, retriesAtMs: 0, merged: new Map() })
    this.#saving = undefined
    this.#nextCheckAtMs = 0
  }

  /** Whether the member has damaged ranges in the partition, as far as this node knows. */
  isRepairing(partition: number, member: MemberNumber): boolean {
    if (member === this.#deps.self) return this.#replicas[partition]?.needsRepair === true
    const known = this.#peerRepairs.get(member)
    return known !== undefined && this.#deps.now.monotonicMs < known.untilMs && known.partitions.has(partition)
  }

  /**
   * Tells the other replicas which partitions this node is repairing, and so should not lead. Call it with each
   * heartbeat.
   */
  announce(): void {
    if (this.#repairs.size === 0) return
    const replicas = [...this.#repairs.keys()]
    const message: RepairNotice = { kind: 'repairNotice', partitions: replicas.map(({ partition }) => partition) }
    for (const member of new Set(replicas.flatMap((replica) => this.#othersOf(replica))))
      this.#deps.sendToNode(member, message)
  }

  receive(from: MemberNumber, message: RangeRequest | RangeResponse | RepairNotice): void {
    const atMs = this.#deps.now.monotonicMs
    if (message.kind === 'repairNotice')
      this.#peerRepairs.set(from, {
        partitions: new Set(message.partitions),
        untilMs: atMs + this.#deps.config.leaseMs,
      })
    else if (message.kind === 'rangeRequest' || message.id === this.#sources.get(from)?.request?.id)
      this.#inbox.set(`${message.kind} ${from}`, { from, message })
  }

  get wakeAtMs(): number {
    return this.#inbox.size > 0 ? 0 : this.#repairs.size > 0 ? this.#nextCheckAtMs : Number.POSITIVE_INFINITY
  }

  /**
   * Handles one queued message, sends requests and saves progress. Call it once `wakeAtMs` is reached, unless the store
   * is removing corruption. Returns true if a message was queued, in which case no other store scan should run in this
   * event loop turn.
   */
  work(): boolean {
    const { now, config, store } = this.#deps
    const [next] = this.#inbox
    if (next !== undefined && store.records.prepareScan()) {
      const [name, { from, message }] = next
      this.#inbox.delete(name)
      if (message.kind === 'rangeResponse') this.#onResponse(from, message)
      else this.#deps.sendToNode(from, respondToRangeRequest(this.#deps, this.#replicas, message))
    }
    if (now.monotonicMs >= this.#nextCheckAtMs) {
      this.#nextCheckAtMs = now.monotonicMs + config.retryMs / 4
      this.#sendRequests()
      this.#save()
    }
    return next !== undefined
  }

  // Choosing replicas and requesting the damaged ranges from them

  /**
   * Returns the other replicas and learners that may still respond. The leader comes first, because its records are
   * current, so no journal entries need to be replayed on top of them.
   */
  #othersOf({ partitionConfigs, partitionConfig, learners }: Replica): MemberNumber[] {
    const { self, isGone, membership } = this.#deps
    const members = new Set(
      partitionConfig === undefined
        ? []
        : [partitionConfig.leader, ...activeReplicas(partitionConfigs, partitionConfig.term), ...learners],
    )
    return [...members].filter((member) => member !== self && !isGone(member) && !membership.isGivenUp(member))
  }

  /**
   * Chooses the node from which to fetch a damaged key range. Returns this node itself if the range is to be rebuilt by
   * replaying the local journal. That happens in two cases: the journal is empty, or this node leads, still has all
   * entries from the first one, and no live replica has an intact copy.
   */
  #sourceOf(replica: Replica, { sourceIndex, merged }: PartitionRepair): MemberNumber | undefined {
    const { self, membership } = this.#deps
    const { journal, unrepaired } = replica
    const liveSources = this.#othersOf(replica).filter((member) => !membership.isDead(member))
    const isMissingRange = (member: MemberNumber): boolean => (merged.get(member) ?? '') > unrepaired[0]!.gte
    const isOwnSource =
      journal.last === 0 || (journal.base === 0 && replica.leaderState?.isLeading && liveSources.every(isMissingRange))
    return isOwnSource ? self : liveSources[sourceIndex % liveSources.length]
  }

  #sendRequests(): void {
    const { now } = this.#deps
    for (const source of this.#sources.values()) {
      if (source.request === undefined || now.monotonicMs < source.timesOutAtMs) continue
      for (const partition of source.request.partitions) this.#tryNextSource(this.#replicas[partition]!)
      source.request = undefined
      source.timeouts++
    }
    this.blockedReason = undefined
    const bySource = new Map<MemberNumber, Replica[]>()
    for (const [replica, repair] of this.#repairs) {
      if (!replica.needsRepair) this.#repairs.delete(replica)
      if (isRepairable(replica) && replica.leaderState?.isLeading === true && replica.journal.base > 0)
        this.#acceptLoss(replica, replica.leaderState, repair)
      if (!isRepairable(replica) || now.monotonicMs < repair.retriesAtMs) continue
      const member = this.#sourceOf(replica, repair)
      if (member === undefined) continue
      if (!bySource.has(member)) bySource.set(member, [])
      bySource.get(member)!.push(replica)
    }
    for (const [member, replicas] of bySource) this.#requestFrom(member, replicas)
  }

  /**
   * Requests from `member` the lowest damaged key range of the `waiting` partitions. If another partition's damaged
   * range starts inside that range, the request ends there. The next request can then cover both partitions with one
   * scan.
   */
  #requestFrom(member: MemberNumber, waiting: readonly Replica[]): void {
    const { now, config, self } = this.#deps
    const source = this.#sources.getOrInsertComputed(member, () => ({
      request: undefined,
      timesOutAtMs: 0,
      timeouts: 0,
      pausesUntilMs: 0,
    }))
    if (source.request !== undefined) return
    const ledReplicas = waiting.filter(({ leaderState }) => leaderState !== undefined)
    if (ledReplicas.length === 0 && now.monotonicMs < source.pausesUntilMs) {
      this.#nextCheckAtMs = Math.min(this.#nextCheckAtMs, source.pausesUntilMs)
      return
    }
    const replicas = ledReplicas.length > 0 ? ledReplicas : waiting
    const ranges = replicas.map(({ unrepaired }) => unrepaired[0]!)
    const gte = ranges.map((range) => range.gte).reduce(lowerKey)
    const range = { gte, lt: ranges.map((each) => (each.gte === gte ? each.lt : each.gte)).reduce(lowerKey) }
    const partitions = replicas.filter((_, i) => ranges[i]!.gte === gte).map(({ partition }) => partition)
    const id = ++this.#requests
    source.request = { kind: 'rangeRequest', id, range, partitions }
    source.timesOutAtMs = now.monotonicMs + config.chunkRetryMs * 2 ** Math.min(source.timeouts, 4)
    source.pausesUntilMs = now.monotonicMs
    if (member !== self) this.#deps.sendToNode(member, source.request)
    else this.receive(self, { kind: 'rangeResponse', id, range, readBytes: 0, copies: partitions.map(emptyCopy) })
  }

  /** Moves on to the next source, and backs off once all sources have been tried without success. */
  #tryNextSource(replica: Replica): void {
    const { now, config } = this.#deps
    const repair = this.#repairs.get(replica)
    if (repair === undefined) return
    repair.sourceIndex++
    const repeats = ++repair.failures - this.#othersOf(replica).length
    repair.retriesAtMs = now.monotonicMs + Math.min(repeats * config.retryMs, config.chunkRetryMs)
  }

  // Applying the fetched records

  #onResponse(from: MemberNumber, { id, range, copies, readBytes }: RangeResponse): void {
    const source = this.#sources.get(from)!
    if (source.request?.id !== id) return
    source.request = undefined
    source.timeouts = 0
    this.#nextCheckAtMs = 0
    const patches: RangePatch[] = []
    let entriesLeft = replayedEntriesMax
    for (const copy of copies) {
      const replica = this.#replicas[copy.partition]
      if (replica === undefined || !isRepairable(replica) || replica.unrepaired[0]!.gte !== range.gte) continue
      if (from === this.#deps.self && replica.journal.base > 0) continue
      const use = decideCopyUse(replica, from, copy, entriesLeft)
      if (use !== 'none') entriesLeft = Math.max(0, entriesLeft - Math.max(0, replica.commit - copy.applied))
      if (use !== 'replace') this.#tryNextSource(replica)
      if (use !== 'none') patches.push({ replica, copy, replaces: use === 'replace' })
    }
    if (patches.length === 0) return
    const { lt, bytes } = patchRange(this.#deps, range, patches)
    source.pausesUntilMs += (1000 * Math.max(readBytes, bytes)) / this.#deps.config.passBytesPerSecond
    for (const { replica, replaces } of patches) {
      if (replaces) {
        this.#advance(replica, lt)
        this.#maybeTransferLeadership(replica, from)
      } else this.#repairs.get(replica)!.merged.set(from, lt)
    }
  }

  #advance(replica: Replica, key: string): void {
    replica.unrepaired = rangesFrom(replica.unrepaired, key)
    Object.assign(this.#repairs.get(replica)!, { failures: 0, retriesAtMs: 0 })
  }

  /**
   * Proposes `source`, the replica that has supplied intact records, as the new leader if this leader's repair takes
   * longer than a lease period and `source` is able to lead. Clients then need not wait for the repair.
   */
  #maybeTransferLeadership({ leaderState, partition, unrepaired }: Replica, source: MemberNumber): void {
    const { now, config, sink } = this.#deps
    if (
      leaderState?.isLeading !== true ||
      unrepaired.length === 0 ||
      now.monotonicMs < leaderState.requestedAtMs + config.leaseMs
    )
      return
    const canLead =
      leaderState.partitionConfig.owners.includes(source) &&
      (leaderState.progressOf(source)?.matchIndex ?? 0) >= leaderState.termStartIndex
    if (canLead && !this.isRepairing(partition, source)) sink.unfit(partition, leaderState.term, source)
  }

  /**
   * Gives up on finding an intact copy of a damaged key range. The leader keeps the records that it has merged from the
   * replicas' corrupt copies, and reports that writes may be lost (strong.md, rule 41). This happens only after all
   * other replicas have responded.
   */
  #acceptLoss(replica: Replica, leaderState: LeaderState, { merged }: PartitionRepair): void {
    const { sink, membership } = this.#deps
    const { gte, lt } = replica.unrepaired[0]!
    const others = this.#othersOf(replica)
    const awaited = others.filter((member) => (merged.get(member) ?? '') <= gte)
    if (awaited.length > 0 || leaderState.isResigning) {
      if (awaited.length > 0 && awaited.every(membership.isDead))
        this.blockedReason ??= `only node ${awaited[0]} can have an intact copy of some keys of partition ${replica.partition}, and it is dead`
      return
    }
    if (!leaderState.hasMerged) {
      sink.hasLost(replica.partition, 'damaged')
      this.#leaderRole.appendLossMarker(replica, leaderState)
      this.#markDirty(replica)
    }
    this.#advance(replica, others.map((member) => merged.get(member)!).reduce(lowerKey, lt))
  }

  // Persisting the repair progress

  /**
   * Saves the repair progress. A range stays marked as damaged in the journal until the store has fsynced its repair.
   */
  #save(): void {
    const { store, now } = this.#deps
    if (this.#saving === undefined) {
      const changed = [...this.#repairs.keys()].filter(({ unrepaired, damagedRanges }) => unrepaired !== damagedRanges)
      const isDue = ({ unrepaired, damagedRanges }: Replica): boolean =>
        unrepaired.length === 0 || damagedRanges === allKeys || now.monotonicMs >= this.#savedAtMs + saveEveryMs
      if (!changed.some(isDue)) return
      this.#savedAtMs = now.monotonicMs
      store.sync()
      this.#saving = { lsn: store.ticket, left: new Map(changed.map((replica) => [replica, replica.unrepaired])) }
    }
    if (store.durableTicket < this.#saving.lsn) return
    for (const [replica, damagedRanges] of this.#saving.left) {
      if (!replica.needsRepair) continue
      this.#data.save(replica, { damagedRanges })
      replica.locks = undefined
      this.#markDirty(replica)
    }
    this.#saving = undefined
  }
}

/** Whether the replica has ranges to repair now. A replica that is receiving a snapshot repairs them afterwards. */
const isRepairable = ({ unrepaired, partial, damaged }: Replica): boolean =>
  unrepaired.length > 0 && !partial && !damaged

/**
 * Decides whether the records fetched from `source` replace the local ones in the damaged range, are merged with them,
 * or are ignored. Only a leader merges, and only if retrying cannot produce a better copy.
 */
function decideCopyUse(
  replica: Replica,
  source: MemberNumber,
  copy: RangeCopy,
  entriesMax: number,
): 'replace' | 'merge' | 'none' {
  const { leaderState, commit } = replica
  const progress = leaderState?.progressOf(source)
  const catchesUp =
    leaderState?.isLeading !== true ||
    (progress?.needsSnapshot === false && leaderState.partitionConfig.owners.includes(source))
  const fits = canRollForward(replica, copy)
  if (fits && catchesUp && commit - copy.applied > entriesMax) return 'none'
  if (fits && copy.isIntact) return 'replace'
  if (leaderState?.isLeading !== true || copy.promisedTerm > leaderState.term) return 'none'
  return fits || !catchesUp ? 'merge' : 'none'
}
