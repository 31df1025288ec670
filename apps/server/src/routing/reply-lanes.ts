import { randomBytes } from 'node:crypto'
import { hasEffect, type PartitionStore, tokenKeys, tokenMs } from '@caskade/cluster'
import { valueTag, viewOf } from '@caskade/engine'
import { decodeLaneCommand, type LaneToken } from '../keyspace/forwarded-command-format.js'

/*
 * docs/server/internals.md#commands-in-a-lane
 *
 * Lets a node find out what has become of a command whose leader has died. A lane has one command at a time, and the next one has
 * a higher serial. So one hidden record for each lane is enough: the latest serial, and what is known of its command.
 */

/** The first byte of the answer to a question about a lane. After `done` follows the reply. */
export const laneState = { notRun: 0, done: 1, unknown: 2 } as const

/** A longer reply is not kept, because it goes to the disks of all owners. */
const storedReplyBytesMax = 64 << 10
/** Free lanes of a partition. */
const freeMax = 1024
const serialBytes = 8
const tooLateReply = Buffer.from('-ERR its node has given up this command\r\n')

export class ReplyLanes {
  readonly #name = randomBytes(12).toString('base64url')
  readonly #keyOf: ReturnType<typeof tokenKeys>
  /** By partition. */
  readonly #free: Uint8Array[][] = []
  #lanes = 0
  #serial = 0

  constructor(partitions: number) {
    this.#keyOf = tokenKeys(partitions)
  }

  acquire(partition: number): LaneToken {
    const lane = this.#free[partition]?.pop() ?? Buffer.from(this.#name + (this.#lanes++).toString(36))
    return { lane, serial: ++this.#serial }
  }

  /** Nobody will ask for this command any more. */
  release(partition: number, { lane }: LaneToken): void {
    this.#free[partition] ??= []
    if (this.#free[partition].length < freeMax) this.#free[partition].push(lane)
  }

  /** At the leader: runs a command in its lane, or answers the question about it. */
  run(
    store: PartitionStore,
    bytes: Uint8Array,
    partition: number,
    run: (command: Uint8Array) => Uint8Array,
  ): Uint8Array {
    const { lane, serial, command } = decodeLaneCommand(bytes)
    const key = this.#keyOf(lane, partition)
    const latest = store.borrow(key, 0, key.length)
    const latestSerial = latest === undefined ? 0 : viewOf(latest.bytes).getFloat64(latest.valueStart, true)
    const saveState = (state: number, reply: Uint8Array = new Uint8Array()) => {
      const value = Buffer.allocUnsafe(serialBytes + 1 + reply.length)
      value.writeDoubleLE(serial)
      value[serialBytes] = state
      value.set(reply, serialBytes + 1)
      store.putSync(key, value, { expiresAt: store.nowMs + tokenMs, tag: valueTag.hidden })
    }
    if (command.length > 0) {
      if (latestSerial >= serial) return tooLateReply
      const reply = run(command)
      if (!hasEffect(store)) return reply
      if (reply.length > storedReplyBytesMax) saveState(laneState.unknown)
      else saveState(laneState.done, reply)
      return reply
    }
    if (latestSerial > serial) return Uint8Array.of(laneState.unknown)
    if (latestSerial === serial)
      return Uint8Array.from(latest!.bytes.subarray(latest!.valueStart + serialBytes, latest!.valueEnd))
    // From now on the command does nothing if it still arrives.
    saveState(laneState.notRun)
    return Uint8Array.of(laneState.notRun)
  }
}
