import { randomBytes } from 'node:crypto'
import { hasEffect, type PartitionStore, tokenKeys, tokenMs } from '@caskade/cluster/internal'
import { valueTag, viewOf } from '@caskade/engine'
import { decodeLaneCommand, type LaneToken } from '../../keyspace/forwarded-command-format.js'

/*
 * Idempotency lanes: docs/internals/server.md#commands-in-a-lane
 *
 * A lane is a reusable idempotency key, with which a node can learn the outcome of a command whose leader has died. A
 * lane is used for one command at a time, and each command has a higher serial number than the previous one. So the
 * partition needs to store only one internal record per lane, with the latest serial number and that command's outcome.
 */

/**
 * The first byte of a leader's response when it is asked whether an earlier command ran. `done` is followed by that
 * command's reply.
 */
export const laneState = { notRun: 0, done: 1, unknown: 2 } as const

/** Maximum size of a reply that is stored for recovery after a leader failure. Every replica writes it to disk. */
export const storedReplyBytesMax = 64 << 10
/** Maximum number of unused lanes (reusable idempotency slots) that are pooled per partition. */
const freeLanesMax = 1024
const serialBytes = 8
const tooLateReply = Buffer.from('-ERR its node has given up this command\r\n')

function saveState(store: PartitionStore, key: Uint8Array, serial: number, state: number, reply?: Uint8Array): void {
  const value = Buffer.allocUnsafe(serialBytes + 1 + (reply?.length ?? 0))
  value.writeDoubleLE(serial)
  value[serialBytes] = state
  if (reply !== undefined) value.set(reply, serialBytes + 1)
  store.putSync(key, value, { expiresAt: store.nowMs + tokenMs, tag: valueTag.hidden })
}

/**
 * Allocates lanes (reusable idempotency slots) for the scripts that this node submits, and runs commands that carry a
 * lane when this node is the leader. Each lane has an internal record with the serial number of its latest command, and
 * a command runs only if its own serial is higher.
 */
export class ReplyLanes {
  readonly #name = randomBytes(12).toString('base64url')
  readonly #keyOf: ReturnType<typeof tokenKeys>
  /** The pool of unused lanes (idempotency slots), indexed by partition. */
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

  /**
   * Returns a lane (idempotency slot) to the pool. Call it only when its command's outcome will not be queried again.
   */
  release(partition: number, { lane }: LaneToken): void {
    this.#free[partition] ??= []
    if (this.#free[partition].length < freeLanesMax) this.#free[partition].push(lane)
  }

  /**
   * Runs a command at the leader, and stores its outcome under the command's reusable idempotency key (its lane). If
   * the request contains no command, it is a query: it returns the outcome of the earlier command with the same lane
   * and serial number.
   */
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
    if (command.length > 0) {
      if (latestSerial >= serial) return tooLateReply
      const reply = run(command)
      if (!hasEffect(store)) return reply
      if (reply.length > storedReplyBytesMax) saveState(store, key, serial, laneState.unknown)
      else saveState(store, key, serial, laneState.done, reply)
      return reply
    }
    if (latestSerial > serial) return Uint8Array.of(laneState.unknown)
    if (latestSerial === serial)
      return Uint8Array.from(latest!.bytes.subarray(latest!.valueStart + serialBytes, latest!.valueEnd))
    // Record that the command with this serial number has not run, so that it is rejected if it arrives late.
    saveState(store, key, serial, laneState.notRun)
    return Uint8Array.of(laneState.notRun)
  }

  /** Stores the reply of the command that this node is running as the leader, under a token that it has just acquired. */
  save(store: PartitionStore, { lane, serial }: LaneToken, partition: number, reply: Uint8Array): void {
    saveState(store, this.#keyOf(lane, partition), serial, laneState.done, reply)
  }
}
