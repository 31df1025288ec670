import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* Wire format of the progress reports for multi-master moves. See docs/internals/cluster/multi-master-formats.md. */

export const moveType = { ready: messageTypeBase.rebalance } as const

/**
 * Reports that the sender is ready for the next phase of these replica moves. It goes to the member that coordinates
 * the moves.
 */
export interface ReadyMessage {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly moves: readonly ReadyMove[]
}

export interface ReadyMove {
  readonly partition: number
  /**
   * The topology epoch in which the replica move's current phase began. It identifies the phase whose work the sender
   * has completed.
   */
  readonly replicaEpoch: number
}

const moveBytes = 10

export function encodeReady({ from, to, moves }: ReadyMessage): Uint8Array {
  return written((writer) => {
    writer.u32(from)
    writer.u32(to)
    writer.u16(moves.length)
    for (const { partition, replicaEpoch } of moves) {
      writer.u16(partition)
      writer.u53(replicaEpoch)
    }
  })
}

export function decodeReady(body: Uint8Array): ReadyMessage {
  const reader = new ByteReader()
  reader.reset(body)
  const [from, to, count] = [reader.u32(), reader.u32(), reader.u16()]
  if (count * moveBytes !== reader.remaining)
    throw new MalformedFrameError(
      reader.position,
      `${count} moves do not fit in the remaining ${reader.remaining} bytes`,
    )
  return {
    from,
    to,
    moves: Array.from({ length: count }, () => ({ partition: reader.u16(), replicaEpoch: reader.u53() })),
  }
}
