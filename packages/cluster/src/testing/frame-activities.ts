import { coordinationType } from '../coordination/coordination-format.js'
import { decodePullResponse } from '../multi-master/convergence/repair-format.js'
import { partitionOf } from '../multi-master/replication/stored-key.js'
import { strongType } from '../strong/commands/command-format.js'
import { ByteReader } from '../wire/byte-reader.js'
import { frameHeaderBytes } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'
import { requesterKind } from '../wire/replication-messages.js'
import { strongMessagesIn } from './strong-frames.js'

/** A step of a background mechanism, as a message shows it. */
export type FrameActivity =
  | { readonly kind: 'hint-replay' | 'topology-change' | 'leader-recovery' }
  /** A pull response with records. */
  | { readonly kind: 'pull'; readonly partition: number; readonly hasMore: boolean }
  | { readonly kind: 'snapshot'; readonly hasMore: boolean }

/** Returns the steps that a frame carries. Messages of strong partitions, which are many, are decoded only on request. */
export function activitiesIn(frame: Uint8Array, partitions: number, decodesStrong: boolean): FrameActivity[] {
  const found: FrameActivity[] = []
  const reader = new ByteReader()
  let hasStrong = false
  for (reader.reset(frame, frameHeaderBytes); reader.remaining > 0;) {
    const type = reader.u8()
    const length = reader.u32()
    const start = reader.position
    reader.position += length
    hasStrong ||= type === strongType.partitions
    if (type === messageType.replicate && frame[start] === requesterKind.hints) found.push({ kind: 'hint-replay' })
    else if (type === coordinationType.accept) found.push({ kind: 'topology-change' })
    else if (type === messageType.pulled) {
      const { records, hasMore } = decodePullResponse(frame.subarray(start, reader.position))
      if (records.length > 0) found.push({ kind: 'pull', partition: partitionOf(records[0]!.key, partitions), hasMore })
    }
  }
  for (const { message } of hasStrong && decodesStrong ? strongMessagesIn(frame) : [])
    if (message.kind === 'prepareAck' && message.last.number > 0) found.push({ kind: 'leader-recovery' })
    else if (message.kind === 'snapshotChunk') found.push({ kind: 'snapshot', hasMore: message.end === undefined })
  return found
}
