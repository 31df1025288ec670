import { counterOf } from '../causality/version-vector.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { decodeRecord } from '../record/record-format.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import { replyStatus } from '../replication/reply-status.js'
import type { Route } from '../replication/route.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { storeErrorCode } from '../store/store-error.js'
import { messageType } from '../wire/message-type.js'
import { asker, fixedBytesMax, type ReplicateReplyMessage, writeReplicate } from '../wire/replication-messages.js'
import type { Hint, HintStore } from './hint-store.js'

const intervalMs = 100
/** The most hints that are sent and not yet acknowledged. */
const windowMax = 64
const pageSize = 32
/** A hint without an acknowledgement is sent again after this time. */
const ackTimeoutMs = 2000

interface Sent {
  hint: Hint
  to: MemberNumber
  sentAtMs: number
}

/**
 * Sends hints to their targets when these are alive again, with a limit on bytes per second for all targets together. A
 * hint is removed after its target has acknowledged it, and so has it durably.
 *
 * A hint that is too old is sent to any owner instead, and repair brings it to the others. It cannot simply be dropped,
 * because it may be the only copy of an acknowledged write (level `eventual`).
 */
export class HintReplay {
  replayed = 0
  expired = 0
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #parts: SharedParts
  readonly #hints: HintStore
  readonly #epoch: MintingEpoch
  readonly #window = new Map<number, Sent>()
  readonly #names = new Set<string>()
  /** For each target, the name of the last hint that was sent. */
  readonly #after = new Map<MemberNumber, string>()
  #sequence: number
  #bytesLeft = 0

  constructor(parts: SharedParts, hints: HintStore, epoch: MintingEpoch) {
    this.#parts = parts
    this.#hints = hints
    this.#epoch = epoch
    this.#sequence = Math.floor(parts.random() * 2 ** 31)
  }

  onTimer(now: Now): void {
    if (this.#hints.targets.size === 0) {
      this.wakeAtMs = Number.POSITIVE_INFINITY
      return
    }
    if (this.wakeAtMs === Number.POSITIVE_INFINITY) this.wakeAtMs = now.monotonicMs + intervalMs
    if (now.monotonicMs < this.wakeAtMs) return
    this.wakeAtMs = now.monotonicMs + intervalMs
    const perInterval = (this.#parts.config.hintReplayBytesPerSecond * intervalMs) / 1000
    // The allowance may become negative: a hint larger than the allowance of one interval delays the next ones.
    this.#bytesLeft = Math.min(perInterval, this.#bytesLeft + perInterval)
    this.#giveUp(now)
    try {
      for (const target of [...this.#hints.targets.keys()]) this.#replay(target, now)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
    }
  }

  #giveUp(now: Now): void {
    for (const [number, { hint, sentAtMs }] of this.#window)
      if (now.monotonicMs - sentAtMs >= ackTimeoutMs) this.#forget(number, hint)
  }

  #forget(number: number, hint: Hint): void {
    this.#window.delete(number)
    this.#names.delete(hint.name)
  }

  #replay(target: MemberNumber, now: Now): void {
    const page = this.#hints.page(target, this.#after.get(target), pageSize)
    if (page.length < pageSize) this.#after.delete(target)
    for (const hint of page) {
      if (this.#bytesLeft <= 0 || this.#window.size >= windowMax) return
      if (page.length === pageSize) this.#after.set(target, hint.name)
      if (this.#names.has(hint.name)) continue
      this.#send(hint, now)
    }
  }

  #send(hint: Hint, now: Now): void {
    const { routes, peers, outbox, self, local } = this.#parts
    const bucket = routes.bucketNumbered(bucketOfKey(hint.key))
    if (bucket === undefined) return
    const route = routes.route(hint.partition, bucket.n)
    const isOld = hint.keptAtMs + this.#parts.config.hintAgeMaxMs < now.wallMs
    const to = !isOld && route.members.includes(hint.target) ? hint.target : this.#substituteOf(route)
    if (to === self) {
      const { partition, key, record } = hint
      const isKept =
        local.isObsolete(partition, key, record, bucket) ||
        local.absorb(partition, key, record, bucket, false) === replyStatus.ok
      if (isKept && isOld) this.expired++
      if (isKept) this.#remove(hint)
      return
    }
    const peer = to === undefined ? undefined : peers.of(to)
    if (peer === undefined || peers.verdict(peer) === 'dead') return
    const size = fixedBytesMax + hint.key.length + hint.record.length
    // Its dots must not leave before the minting epoch is durable, or another write could get them after a crash.
    const writer = outbox.begin(peer.queue, messageType.replicate, size, true)
    if (writer === undefined) return
    this.#sequence = (this.#sequence + 1) >>> 0
    const { partition, key, record } = hint
    writeReplicate(writer, asker.hints, this.#sequence, 0, route.since, partition, 0, false, key, record)
    outbox.end()
    this.#bytesLeft -= size
    this.#window.set(this.#sequence, { hint, to: peer.member, sentAtMs: now.monotonicMs })
    this.#names.add(hint.name)
  }

  /**
   * The owner that gets a hint whose target no longer owns the partition, or has been away for too long: this node if
   * it is an owner, otherwise any owner that is not dead. While the partition moves, the result is `undefined`, because
   * either set of owners may drop its records in the end.
   */
  #substituteOf({ members, writeSets }: Route): MemberNumber | undefined {
    const { peers, self } = this.#parts
    if (writeSets.length > 1) return undefined
    if (members.includes(self)) return self
    return members.find((member) => {
      const peer = peers.of(member)
      return peer !== undefined && peers.verdict(peer) !== 'dead'
    })
  }

  onReply(from: MemberNumber, message: ReplicateReplyMessage): void {
    const sent = this.#window.get(message.index)
    if (sent === undefined || sent.to !== from) return
    this.#forget(message.index, sent.hint)
    if (message.status !== replyStatus.ok) return
    try {
      // If a newer write was merged into the hint meanwhile, it stays and is sent again.
      if (!this.#hints.holds(sent.hint)) return
      this.#remove(sent.hint)
      this.replayed++
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
    }
  }

  /**
   * Removes the hint. Dots of this node may be forgotten with it and must not be minted again, so the minting epoch is
   * raised first.
   */
  #remove(hint: Hint): void {
    if (this.#forgetsOwnDots(hint)) this.#epoch.raise()
    this.#hints.remove(hint)
  }

  #forgetsOwnDots({ partition, key, record }: Hint): boolean {
    const { actor } = this.#epoch
    const counter = counterOf(decodeRecord(record).history, actor)
    if (counter === 0) return false
    const { local } = this.#parts
    local.read(partition, key)
    return local.record === undefined || counterOf(decodeRecord(local.record).history, actor) < counter
  }
}
