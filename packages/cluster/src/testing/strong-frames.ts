import { strongType } from '../strong/commands/command-format.js'
import { readStrong } from '../strong/journal/strong-format.js'
import type { StrongMessage } from '../strong/journal/strong-message.js'
import { ByteReader } from '../wire/byte-reader.js'
import { frameHeaderBytes, messageHeaderBytes } from '../wire/frame-format.js'
import { messageTypeBase } from '../wire/message-type.js'

interface DecodedMessage {
  readonly message: StrongMessage
  readonly bytes: number
}

/** Decodes the replication messages of strong partitions in a network frame. */
export function strongMessagesIn(frame: Uint8Array): DecodedMessage[] {
  const reader = new ByteReader()
  const found: DecodedMessage[] = []
  for (let start = frameHeaderBytes; start < frame.length;) {
    reader.reset(frame, start)
    const type = reader.u8()
    const length = reader.u32()
    start = reader.position + length
    if (type !== strongType.partitions) continue
    reader.end = start
    while (reader.remaining > 0) {
      const { position } = reader
      found.push({ message: readStrong(reader), bytes: reader.position - position })
    }
  }
  return found
}

export function messageTypesIn(frame: Uint8Array): number[] {
  const types: number[] = []
  for (let at = frameHeaderBytes; at < frame.length; at += messageHeaderBytes) {
    types.push(frame[at]!)
    at += frame[at + 1]! | (frame[at + 2]! << 8) | (frame[at + 3]! << 16) | (frame[at + 4]! << 24)
  }
  return types
}

/** Counts the messages in a network frame that belong to multi-master requests. */
export const requestMessagesIn = (frame: Uint8Array): number =>
  messageTypesIn(frame).filter((type) => type < messageTypeBase.membership).length
