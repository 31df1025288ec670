import { type PartitionStore, reservationKeys } from '@caskade/cluster/internal'
import { CaskadeError, valueTag } from '@caskade/engine'
import { decodeReplies, encodeFailure, encodeReplies } from '../../../keyspace/forwarded-command-format.js'
import type { LocalMember } from '../../member/local-member.js'
import { responseTo } from '../../strong/partitions.js'
import { decodeReservation, encodeReservation, type Reservation } from './conditional-write-format.js'
import { granted, noReservation, ReservedStamps } from './reserved-stamps.js'

type Member = Pick<LocalMember, 'node' | 'runtime' | 'partitionCount' | 'timeouts'>

/**
 * Commits this node's reservations of timestamps to the strong partitions that it leads, and confirms that it still
 * leads them (docs/internals/cluster/conditions.md). `ConditionalLeader` uses it.
 *
 * A reservation also works as a fencing token, because a leader commits one before it reads any key.
 */
export class Reservations {
  readonly #localMember: Member
  readonly #stamps = new Map<number, ReservedStamps>()
  readonly #renewals = new Map<ReservedStamps, Promise<void>>()
  #keyOf: ReturnType<typeof reservationKeys> | undefined

  constructor(localMember: Member) {
    this.#localMember = localMember
  }

  /** The time that new timestamps follow. It is not the hybrid clock, which earlier ceilings may have advanced. */
  get clockMs(): number {
    const { node } = this.#localMember
    return Math.max(Math.floor(node.now.wallMs), node.stampFloorMs)
  }

  /** Returns the timestamps of this node's current leadership, or `undefined` if it does not lead the partition. */
  stampsOf(partition: number): ReservedStamps | undefined {
    const term = this.#localMember.node.strong?.leadsSince(partition) ?? 0
    if (term === 0) return undefined
    if (this.#stamps.get(partition)?.term !== term) this.#stamps.set(partition, new ReservedStamps(term))
    return this.#stamps.get(partition)
  }

  /** Commits a new reservation, or joins the commit in flight. Rejects with a `RequestError`. */
  renew(partition: number, stamps: ReservedStamps): Promise<void> {
    const renewal = this.#renewals.getOrInsertComputed(stamps, () =>
      this.#commit(partition, stamps).finally(() => this.#renewals.delete(stamps)),
    )
    return renewal
  }

  async #commit(partition: number, stamps: ReservedStamps): Promise<void> {
    const wanted = stamps.wanted(this.clockMs)
    const [previous, current] = await this.#submit(partition, wanted, this.#localMember.timeouts.requestTimeoutMs)
    if (current !== undefined) stamps.onReserved(previous!, current)
  }

  /** Whether the lease proves that no later leader exists yet. */
  hasLease(partition: number, { term }: ReservedStamps): boolean {
    const { node } = this.#localMember
    return node.strong?.leasedSince(partition, node.now) === term
  }

  /**
   * Whether no later leader has read a key of the partition yet, according to a linearizable read of the reservation.
   * Unlike `hasLease`, this works after a handover too. Resolves to false if that read fails.
   */
  isLatest(partition: number, { term }: ReservedStamps, untilMs: number): Promise<boolean> {
    const timeoutMs = Math.max(0, untilMs - this.#localMember.runtime.nowMs())
    return this.#submit(partition, noReservation, timeoutMs).then(
      ([stored]) => stored!.term === term,
      () => false,
    )
  }

  /** Returns the stored reservation, followed by the new one if `wanted` was granted. */
  async #submit(partition: number, wanted: Reservation, timeoutMs: number): Promise<Reservation[]> {
    const { node } = this.#localMember
    const command = encodeReservation(wanted)
    const { reply } = await responseTo((asker) =>
      node.submit(asker, 0, partition, command, wanted.term !== 0, timeoutMs),
    )
    return decodeReplies(reply)!.map(decodeReservation)
  }

  /** Runs the command at the leader. It grants a reservation only to its own leadership, and otherwise just reads. */
  run(store: PartitionStore, command: Uint8Array, partition: number): Uint8Array {
    this.#keyOf ??= reservationKeys(this.#localMember.partitionCount)
    const key = this.#keyOf(partition)
    try {
      const stored = store.getEntry(key)?.value ?? encodeReservation(noReservation)
      const wanted = decodeReservation(command)
      if (wanted.term === 0 || wanted.term !== this.#localMember.node.strong!.leadsSince(partition))
        return encodeReplies([stored])
      const value = encodeReservation(granted(decodeReservation(stored), wanted))
      store.putSync(key, value, { tag: valueTag.hidden })
      return encodeReplies([stored, value])
    } catch (error) {
      if (error instanceof CaskadeError) return encodeFailure(error)
      throw error
    }
  }
}
