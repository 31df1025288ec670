import { slotOfKey } from '@caskade/engine'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Command } from '../redis/command.js'
import { endpointOf } from '../redis/commands/cluster/slot-replies.js'
import type { Redirector, ReplySlots, Session } from '../redis/sessions/session.js'
import type { ReceiveBuffer } from './receive-buffer.js'

/** So long a read waits for commands that the client has sent right after it. */
const holdMs = 5
/** While partitions move there are many epochs, and each MOVED makes the client fetch the whole map. */
const pauseMs = 1000
/** TCP does not cut a pipeline into shorter pieces. */
const segmentBytesMin = 500

/**
 * Decides when the connection of a cluster client gets MOVED, which makes the client fetch the slot map again.
 *
 * Any node can answer any command, so it can wait for one that MOVED does no harm to. The client sends that command again,
 * and later ones may overtake it: so it must be a read. Clients do not repeat a part of a pipeline: so it must come alone.
 */
export class Redirects implements Redirector {
  /** The length of the command that is being submitted. */
  commandBytes = 0
  readonly #session: Session
  readonly #received: ReceiveBuffer
  #chunkBytes = 0
  /** The latest chunk does not continue an earlier one. */
  #isChunkIsolated = false
  #movedInEpoch = 0
  #nextAtMs = 0

  constructor(session: Session, received: ReceiveBuffer) {
    this.#session = session
    this.#received = received
  }

  /** `isIdle`: all that came before has been answered. */
  recordChunk(bytes: number, isIdle: boolean): void {
    this.#isChunkIsolated = isIdle && this.#chunkBytes < segmentBytesMin
    this.#chunkBytes = bytes
  }

  /** Whether this command, over keys of `partition` and outside of MULTI, should get MOVED. */
  shouldRedirect(command: Command, partition: number): boolean {
    if (this.commandBytes !== this.#chunkBytes || !this.#isChunkIsolated) return false
    const hasOneKey = command.lastKey === command.firstKey && (command.script ?? command.findKeys) === undefined
    if (command.isWrite || !hasOneKey) return false
    const { node, database, watched, isSubscribed } = this.#session
    const { topology, member } = node.partitions!.node
    if (topology === undefined || topology.epoch === this.#movedInEpoch || node.lastMonotonicMs < this.#nextAtMs)
      return false
    // A connection to another node would not have this state.
    if (database !== 0 || watched.size > 0 || isSubscribed) return false
    return topology.rows[partition]!.at(-1)!.leader !== member
  }

  /** Answers the read with MOVED. It is submitted after all, as `forwarded`, if a command with the same key follows. */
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
    // Sockets are read between the timer and the immediate.
    const { runtime } = this.#session.node.router
    runtime.after(holdMs, () => runtime.soon(decide))
  }
}
