import { invariant } from '@caskade/engine/internal'
import type { SyncSource } from '../health/sync-watch.js'
import type { Handshake } from '../multi-master/replication/multi-master-deps.js'
import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { presentMembers, type Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorOf } from '../store/store-error.js'
import { messageType } from '../wire/message-type.js'
import {
  decodeGeneration,
  decodeStoredGenerations,
  digestOf,
  encodeGeneration,
  encodeStoredGenerations,
  type GenerationMessage,
  generationsName,
  type MemberCounters,
  type PeerGenerations,
} from './generation-format.js'
import { earliestMs, handleUnfencedWrites, UnfencedWrites } from './unfenced-writes.js'

/** After a restart, requests wait at most this long for a majority of the members to confirm the disk. */
const confirmWaitMsMax = 500
/** The nodes of a cluster that restarts as a whole come up within about this time of each other. */
const firstReplyWaitMsMax = 5000
/** Interval at which peers that have not confirmed the disk are asked again: during those waits, and afterwards. */
const [fastRetryMs, slowRetryMs] = [100, 1000]
const syncPollMs = 20
/** An old copy raises its generations by this much, which puts them above those that its absent peers have seen. */
const generationGap = 2 ** 24
const never = Number.POSITIVE_INFINITY
const noCounters: MemberCounters = { generation: 0, boot: 0, mintingEpoch: 0 }

export interface GenerationDeps {
  readonly self: MemberNumber
  readonly store: ReplicaStore
  readonly topology: () => Topology
  readonly send: SendCold
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  readonly intervalMs: number
  /** Fsyncs the store, whatever its durability, without delaying requests. */
  readonly fsync: Omit<SyncSource, 'quietMs'>
  readonly hasRestarted: boolean
  /** Whether the last process may have lost acknowledged writes in a power loss. */
  readonly hadPowerLoss: boolean
  readonly counters: () => Omit<MemberCounters, 'generation'>
  readonly fenceMs: (now: Now) => number
  /** Called with what each message says about this member. */
  readonly onSeen: (mintingEpoch: number, fenceMs: number, now: Now) => void
  /**
   * Called if a peer has stored writes from this timestamp on without knowing this node's fence.
   *
   * @throws the store's errors, in which case the peer says so again
   */
  readonly onUnfencedWrites: (stampMs: number, member: MemberNumber) => void
  /** Whether this node may still hold records of partitions that it does not own. */
  readonly hasForeignRecords: () => boolean
  /**
   * Called if a peer has seen a later state of this member, so that this disk is an old copy. `boot` is the highest boot
   * number that the peer knows, and `epoch` that of its topology. Returns whether that is handled. Otherwise requests
   * wait, and the peer is asked again.
   */
  readonly onOldCopy: (boot: number, epoch: number, now: Now) => boolean
  /** Called with the members, including this one, that have lost power before they could fsync each other's writes. */
  readonly onPowerLoss: (members: ReadonlySet<MemberNumber>) => void
}

interface Peer extends PeerGenerations {
  /** The highest `generation` that is fsynced, and may therefore be sent. */
  syncedGeneration: number
  /** Id of the peer's process, or 0 until it has sent a message. */
  run: number
  /** Whether the peer has replied to this process, and has found nothing that this node has not handled. */
  hasConfirmed: boolean
  /** See `GenerationMessage.unfencedDigest`. */
  unfencedDigest: number
  /** The generation in the peer's first message to this process. A higher one shows that the peer has fsynced since. */
  firstGeneration: number | undefined
}

/**
 * Detects that this member's disk is an old copy, such as a restored snapshot
 * (docs/internals/cluster/topology.md#old-copies). `CoordinatedNode` owns and drives it.
 *
 * A member counts up a generation for each peer, fsyncs it and sends it. The peer stores the highest one that it has
 * seen, and sends that back. If it exceeds the member's own, the disk has gone back in time. After a start, a generation
 * rises only once its peer has replied, so a peer that is down for long still notices.
 *
 * The messages also carry the fences and minting epochs, which an old copy or a new member lacks.
 */
export class GenerationExchange implements ColdReceiver, Handshake {
  isolatedFromMs: number | undefined
  unreportedBelowMs = never
  /** The highest fence that earlier processes have heard of. */
  readonly storedFenceMs: number
  readonly #deps: GenerationDeps
  readonly #run: number
  readonly #peers = new Map<MemberNumber, Peer>()
  readonly #lostPower = new Set<MemberNumber>()
  #fenceMs: number
  readonly #unfenced: UnfencedWrites
  /** The highest topology epoch that a peer has sent. */
  #peerEpoch = 0
  /** Set while a majority has yet to confirm the disk after a restart. */
  #isAwaitingMajority: boolean
  /** Set while a peer says that the disk is an old copy, and `onOldCopy` has not handled that yet. */
  #isDisputed = false
  #startedAtMs: number | undefined
  #retryAtMs = 0
  #raiseAtMs = never
  #isDirty = false
  /** The fsync in flight, and the generations that it makes safe to send. */
  #syncing: { readonly count: number; readonly generations: ReadonlyMap<Peer, number>; pollAtMs: number } | undefined

  /** @throws the store's errors, and MalformedFrameError if the stored generations are unreadable */
  constructor(deps: GenerationDeps) {
    this.#deps = deps
    this.#run = 1 + Math.floor(deps.random() * (2 ** 32 - 1))
    const bytes = deps.store.getMeta(generationsName)
    const stored = bytes && decodeStoredGenerations(bytes)
    this.#fenceMs = this.storedFenceMs = stored?.fenceMs ?? 0
    this.isolatedFromMs = stored?.isolatedFromMs || undefined
    this.#unfenced = new UnfencedWrites(stored?.unfenced ?? [])
    for (const [member, generations] of stored?.peers ?? []) this.#peers.set(member, peerOf(generations))
    this.#isAwaitingMajority = deps.hasRestarted && !this.#hasMajority
  }

  get wakeAtMs(): number {
    return Math.min(this.#retryAtMs, this.#syncing?.pollAtMs ?? this.#raiseAtMs)
  }

  get hasLatestTopology(): boolean {
    const others = this.#others
    const hasReply = others.length === 0 || others.some(([, each]) => this.isConfirmedBy(each))
    return hasReply && this.#peerEpoch <= this.#deps.topology().epoch
  }

  /** Whether the member has replied to this process, and has not found an old copy. */
  isConfirmedBy(member: MemberNumber): boolean {
    return this.#peers.get(member)?.hasConfirmed === true
  }

  provenMs(member: MemberNumber, repairedMs: number): number {
    if (this.isConfirmedBy(member)) return repairedMs
    return Math.min(repairedMs, earliestMs(this.#unfenced.unacknowledgedBy(this.#peerOf(member))) - 1)
  }

  /** Whether requests should still wait, because too few members have confirmed that the disk is no old copy. */
  isChecking({ monotonicMs }: Now): boolean {
    if (this.#isDisputed) return true
    return this.#isAwaitingMajority && monotonicMs < (this.#startedAtMs ?? monotonicMs) + confirmWaitMsMax
  }

  /** Whether no peer has confirmed the disk yet, but one may well be starting too. */
  awaitsFirstReply({ monotonicMs }: Now): boolean {
    return (
      this.#isAwaitingMajority &&
      monotonicMs < (this.#startedAtMs ?? monotonicMs) + firstReplyWaitMsMax &&
      !this.#others.some(([, member]) => this.isConfirmedBy(member))
    )
  }

  beforeWrite(stampMs: number): void {
    if (!this.#isConfirmedByAll) {
      const unconfirmed = this.#others.map(([, member]) => this.#peerOf(member)).filter((peer) => !peer.hasConfirmed)
      this.#unfenced.add({ run: this.#run, stampMs }, unconfirmed)
      if (this.#isAwaitingMajority) this.isolatedFromMs = Math.min(this.isolatedFromMs ?? never, stampMs)
      this.#persist()
    }
    this.unreportedBelowMs = this.#isConfirmedByAll ? 0 : stampMs
  }

  /** Asks the members that have joined. */
  adopt(): void {
    if (this.#retryAtMs === never) this.#retryAtMs = 0
  }

  onTimer(now: Now): void {
    const { monotonicMs } = now
    this.#startedAtMs ??= monotonicMs
    if (this.#isDirty) storeErrorOf(() => this.#persist())
    this.#isDirty = false
    if (this.#syncing !== undefined) this.#announce(now)
    else if (monotonicMs >= this.#raiseAtMs) this.#raise(monotonicMs)
    if (monotonicMs < this.#retryAtMs) return
    const unconfirmed = this.#others.filter(([, member]) => !this.isConfirmedBy(member))
    for (const [id, member] of unconfirmed) this.#send(id, member, true, now)
    const isUrgent = monotonicMs < this.#startedAtMs + confirmWaitMsMax || this.awaitsFirstReply(now)
    const retryMs = isUrgent ? fastRetryMs : slowRetryMs
    this.#retryAtMs = unconfirmed.length === 0 ? never : monotonicMs + retryMs
  }

  receive(from: NodeId, _type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    const message = decodeGeneration(body)
    if (member === 0 || message.to !== this.#deps.self) return
    const peer = this.#peerOf(member)
    this.#deps.onSeen(message.seen.mintingEpoch, message.fenceMs, now)
    this.#fenceMs = this.#deps.fenceMs(now)
    this.#peerEpoch = Math.max(this.#peerEpoch, message.epoch)
    if (message.seen.generation > peer.generation) {
      this.#isDisputed = !this.#deps.onOldCopy(message.seen.boot, message.epoch, now)
      if (this.#isDisputed) {
        peer.hasConfirmed = false
        this.#retryAtMs = Math.min(this.#retryAtMs, now.monotonicMs + fastRetryMs)
        return
      }
      peer.generation = message.seen.generation
      this.skipGenerations()
    }
    this.#onPowerLoss(member, peer, message)
    const isNews = this.#remember(member, peer, message)
    const isAcknowledged = message.unfencedDigest === digestOf(this.#unfenced.unacknowledgedBy(peer))
    if (!peer.hasConfirmed && message.receiverRun === this.#run && isAcknowledged) {
      Object.assign(peer, { hasConfirmed: true, unacknowledged: 0 })
      this.#isAwaitingMajority &&= !this.#hasMajority
      this.#raiseAtMs = 0
    }
    if (isNews || message.requestsReply) this.#send(from, member, false, now)
  }

  /** Raises all generations far enough that no peer reports again that this disk is an old copy. */
  skipGenerations(): void {
    this.#isDisputed = false
    for (const [, member] of this.#others) this.#peerOf(member).generation += generationGap
    this.#isDirty = true
    storeErrorOf(() => this.#persist())
  }

  /** Takes in what a peer says about itself. Returns whether the peer waits to hear that. */
  #remember(member: MemberNumber, peer: Peer, { run, own, unfenced }: GenerationMessage): boolean {
    const seen = {
      generation: Math.max(peer.seen.generation, own.generation),
      boot: Math.max(peer.seen.boot, own.boot),
      mintingEpoch: Math.max(peer.seen.mintingEpoch, own.mintingEpoch),
    }
    const before = [peer.run, peer.unfencedDigest]
    const handle = (stampMs: number): void => this.#deps.onUnfencedWrites(stampMs, member)
    const isHandled = storeErrorOf(() => handleUnfencedWrites(peer, unfenced, handle)) === undefined
    Object.assign(peer, { seen, run, unfencedDigest: isHandled ? digestOf(unfenced) : 0 })
    this.#isDirty = true
    return run !== before[0] || (unfenced.length > 0 && peer.unfencedDigest !== before[1])
  }

  #onPowerLoss(member: MemberNumber, peer: Peer, { own, hadPowerLoss }: GenerationMessage): void {
    peer.firstGeneration ??= Math.max(own.generation, peer.seen.generation)
    if (!hadPowerLoss || !this.#hadPowerLossWith(peer) || this.#lostPower.has(member)) return
    this.#deps.onPowerLoss(this.#lostPower.add(this.#deps.self).add(member))
  }

  #hadPowerLossWith({ firstGeneration = never, seen }: Peer): boolean {
    return this.#deps.hadPowerLoss && seen.generation <= firstGeneration
  }

  /** Raises the generations for the peers that have confirmed the disk, and starts their fsync. */
  #raise(nowMs: number): void {
    const { fsync, intervalMs } = this.#deps
    this.#raiseAtMs = nowMs + intervalMs
    if (this.#isConfirmedByAll && !this.#deps.hasForeignRecords())
      [this.#unfenced.all, this.isolatedFromMs] = [[], undefined]
    const confirmed = this.#others.map(([, member]) => this.#peerOf(member)).filter((peer) => peer.hasConfirmed)
    const generations = new Map(confirmed.map((peer) => [peer, ++peer.generation]))
    storeErrorOf(() => {
      this.#persist()
      this.#syncing = { count: fsync.sync(), generations, pollAtMs: nowMs + syncPollMs }
    })
  }

  /** Sends the raised generations once they are fsynced. */
  #announce(now: Now): void {
    const syncing = this.#syncing!
    if (this.#deps.fsync.synced() < syncing.count) {
      if (now.monotonicMs >= syncing.pollAtMs) syncing.pollAtMs = now.monotonicMs + syncPollMs
      return
    }
    this.#syncing = undefined
    for (const [id, member] of this.#others) {
      const peer = this.#peerOf(member)
      const generation = syncing.generations.get(peer)
      if (generation === undefined) continue
      invariant(generation > peer.syncedGeneration, 'the generation must rise from %s', peer.syncedGeneration)
      peer.syncedGeneration = generation
      this.#send(id, member, false, now)
    }
  }

  #send(to: NodeId, member: MemberNumber, requestsReply: boolean, now: Now): void {
    const peer = this.#peerOf(member)
    const body = encodeGeneration({
      to: member,
      epoch: this.#deps.topology().epoch,
      run: this.#run,
      receiverRun: peer.run,
      own: { generation: peer.syncedGeneration, ...this.#deps.counters() },
      seen: peer.seen,
      fenceMs: this.#deps.fenceMs(now),
      unfenced: this.#unfenced.unacknowledgedBy(peer),
      unfencedDigest: peer.unfencedDigest,
      requestsReply,
      hadPowerLoss: this.#hadPowerLossWith(peer),
    })
    this.#deps.send(to, messageType.generation, body)
  }

  #persist(): void {
    const { members, nextMember } = this.#deps.topology()
    // Keep the members that are unknown only because an old copy has an old topology.
    for (const member of this.#peers.keys())
      if (member < nextMember && !members.some(({ number, state }) => number === member && state !== 'removed'))
        this.#peers.delete(member)
    const bytes = encodeStoredGenerations({
      fenceMs: this.#fenceMs,
      isolatedFromMs: this.isolatedFromMs ?? 0,
      unfenced: this.#unfenced.all,
      peers: this.#peers,
    })
    this.#deps.store.putMeta(generationsName, bytes)
  }

  #peerOf(member: MemberNumber): Peer {
    let peer = this.#peers.get(member)
    if (peer === undefined) {
      // An old copy may have stored writes before it heard of this member.
      peer = peerOf({ generation: 0, seen: noCounters, unacknowledged: this.#unfenced.all.length, handled: [] })
      this.#peers.set(member, peer)
    }
    return peer
  }

  get #others(): [NodeId, MemberNumber][] {
    return [...presentMembers(this.#deps.topology())]
      .map(([id, { number }]): [NodeId, MemberNumber] => [id, number])
      .filter(([, member]) => member !== this.#deps.self)
  }

  /** Whether all members have confirmed the disk, and none knows a newer topology, which could have more members. */
  get #isConfirmedByAll(): boolean {
    return (
      this.#peerEpoch <= this.#deps.topology().epoch && this.#others.every(([, member]) => this.isConfirmedBy(member))
    )
  }

  get #hasMajority(): boolean {
    const others = this.#others
    return 2 * (1 + others.filter(([, member]) => this.isConfirmedBy(member)).length) > 1 + others.length
  }
}

const peerOf = (stored: PeerGenerations): Peer => ({
  ...stored,
  syncedGeneration: stored.generation,
  run: 0,
  hasConfirmed: false,
  unfencedDigest: 0,
  firstGeneration: undefined,
})
