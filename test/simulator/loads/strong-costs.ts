import { strongMessagesIn } from '@caskade/cluster/testing'

/** Twice there and back: the entry, and that it is committed. One more, because slow owners are asked again. */
const framesMax = 5
/** Of a message, besides the writes in it. */
const messageBytesMax = 30

/** Counts what the owners of strong partitions send each other, besides heartbeats and what readers of the history cause. */
export class StrongCosts {
  frames = 0
  messages = 0
  bytes = 0

  record(frame: Uint8Array): void {
    const counted = strongMessagesIn(frame).filter(
      ({ message: { kind } }) => !['heartbeat', 'heartbeatAck', 'timeFloor', 'timeFloorAck'].includes(kind),
    )
    if (counted.length > 0) this.frames++
    this.messages += counted.length
    for (const { bytes } of counted) this.bytes += bytes
  }

  /** Whether this is more than so many writes need without any faults, and the first entries of the leaders. */
  excess(
    { writes, writtenBytes }: { writes: number; writtenBytes: number },
    followers: number,
    leaders: number,
  ): string[] {
    const { frames, messages, bytes } = this
    const isFew =
      frames <= framesMax * followers * (writes + leaders) &&
      bytes <= messageBytesMax * messages + (framesMax / 2) * followers * writtenBytes
    const sent = `${frames} frames, ${messages} messages and ${bytes} bytes`
    return isFew ? [] : [`${sent} for ${writes} writes of ${writtenBytes} bytes at ${followers} followers`]
  }
}
