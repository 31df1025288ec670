import { slotOfKey } from '@caskade/engine'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Command } from '../redis/command.js'
import { endpointOf } from '../redis/commands/cluster/slot-replies.js'
import type { Redirector, ReplySlots, Session } from '../redis/sessions/session.js'
import type { ReceiveBuffer } from './receive-buffer.js'

/** How long a read waits before its MOVED reply, to see whether the client has sent further commands right after it. */
const holdMs = 5
/**
 * Minimum time between MOVED replies. The topology changes often while partitions move, and each MOVED makes the client
 * fetch the entire slot map.
 */
const pauseMs = 1000
/**
 * TCP does not split data into segments shorter than this. A shorter socket read therefore cannot be the first part of
 * a longer pipeline.
 */
const segmentBytesMin = 500

/**
 * Decides when a cluster client's connection gets a MOVED reply, which makes the client fetch the slot map again.
 *
 * Any node can serve any command, so the node can wait for a command that is safe to redirect. That command must be a
 * read, because the client resends it and later commands may overtake it. It must also arrive alone, because clients do
 * not resend part of a pipeline. A connection gets at most one MOVED per topology epoch.
 */
export class Redirects implements Redirector {
  /** The length in bytes of the command that the connection is currently routing to a partition. */
  commandBytes = 0
  readonly #session: Session
  readonly #received: ReceiveBuffer
  #chunkBytes = 0
  /**
   * Whether the latest socket read came when all earlier commands had been answered, and cannot be the rest of a
   * pipeline that began in the previous read.
   */
  #isChunkIsolated = false
  #movedInEpoch = 0
  #nextAtMs = 0

  constructor(session: Session, received: ReceiveBuffer) {
    this.#session = session
    this.#received = received
  }

  /** Records a received chunk. `isIdle` says whether all earlier commands have been answered. */
  recordChunk(bytes: number, isIdle: boolean): void {
    this.#isChunkIsolated = isIdle && this.#chunkBytes < segmentBytesMin
    this.#chunkBytes = bytes
  }

  /** Whether to reply MOVED to this command, whose keys are in `partition`. Must not be called inside MULTI. */
  shouldRedirect(command: Command, partition: number): boolean {
    if (this.commandBytes !== this.#chunkBytes || !this.#isChunkIsolated) return false
    const hasOneKey = command.lastKey === command.firstKey && (command.script ?? command.findKeys) === undefined
    if (command.isWrite || !hasOneKey) return false
    const { node, database, watched, isSubscribed } = this.#session
    const { topology, member } = node.localMember!.node
    if (topology === undefined || topology.epoch === this.#movedInEpoch || node.lastMonotonicMs < this.#nextAtMs)
      return false
    // Do not redirect a client with connection state that it would not have on another node.
    if (database !== 0 || watched.size > 0 || isSubscribed) return false
    return topology.rows[partition]!.at(-1)!.leader !== member
  }

  /**
   * Delays a read command briefly, and then replies MOVED. If another command with the same key has arrived meanwhile,
   * the read is sent to its partition instead, in its encoded form `forwarded`.
   */
  hold(args: CommandArguments, keyAt: number, partition: number, forwarded: Uint8Array, replies: ReplySlots): void {
    const { node } = this.#session
    const key = Buffer.from(args.view(keyAt))
    const replySlot = replies.add(forwarded.length, false)
    this.#nextAtMs = node.lastMonotonicMs + pauseMs
    const decide = () => {
      if (this.#session.closed) return
      const { epoch, self, byPartition } = node.slotMap(this.#session.isTls)
      const { bytes, end } = this.#received
      const target = byPartition[partition]!
      if (target === self || bytes.subarray(0, end).includes(key))
        return node.partitions!.submit(replies, replySlot, partition, forwarded, false)
      this.#movedInEpoch = epoch
      const { host, port } = endpointOf(target, this.#session)
      replies.answered(replySlot, 'ok', Buffer.from(`-MOVED ${slotOfKey(key, 0, key.length)} ${host}:${port}\r\n`), 0)
    }
    // After the timer, also wait for `setImmediate` (`soon`). The event loop reads sockets between the two, so `decide`
    // sees any commands that have arrived meanwhile.
    const { runtime } = this.#session.node.router
    runtime.after(holdMs, () => runtime.soon(decide))
  }
}
