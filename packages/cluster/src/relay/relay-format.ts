import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* Wire format for forwarding frames through a third member: docs/internals/cluster/peer-formats.md#relay-format. */

/** Message types of the relay protocol. The body of each message is an `Envelope`. */
export const relayType = {
  /** The first hop, from the sender to the relay. The envelope's `member` is the final receiver. */
  forward: messageTypeBase.relay,
  /** The last hop, to the receiver. The envelope's `member` is the original sender. */
  deliver: messageTypeBase.relay + 1,
} as const

/**
 * The kinds of relay message. A kind's index is its number in the wire format.
 *
 * - `frame`, `bulk`: carries a complete frame of the ordinary or the bulk connection.
 * - `query`: tests a relay, because the sender receives nothing from the receiver directly. The receiver sends a
 *   `reply` through the relay, and a `probe` directly.
 * - `request`: like `query`, but also asks the receiver to send its frames through this relay. The receiver responds
 *   with `refused` if it has already stopped using that relayed path.
 * - `drain`: no more frames follow on this relayed path. The receiver responds with `drained` if it has received them
 *   all.
 * - `resume`: announces that the sender has returned to the direct link. Sent directly, ahead of the first direct
 *   frame.
 */
const kinds = ['frame', 'bulk', 'query', 'request', 'reply', 'refused', 'probe', 'drain', 'drained', 'resume'] as const
export type EnvelopeKind = (typeof kinds)[number]

export interface Envelope {
  readonly kind: EnvelopeKind
  readonly member: MemberNumber
  /**
   * Identifies the relayed path, like a connection id. The receiver of the frames gives each new path a higher number.
   */
  readonly route: number
  /** The number of frames that were sent on the same relayed path (`route`) before this envelope. */
  readonly sequence: number
  /** The relayed frame. Empty unless the kind is `frame` or `bulk`. */
  readonly frame: Uint8Array
}

export const encodeEnvelope = ({ kind, member, route, sequence, frame }: Envelope): Uint8Array =>
  written((writer) => {
    writer.u8(kinds.indexOf(kind))
    writer.u32(member)
    writer.u53(route)
    writer.u53(sequence)
    writer.bytes(frame)
  })

/** Decodes an envelope. The returned `frame` is a view of `body`, not a copy. */
export function decodeEnvelope(body: Uint8Array): Envelope {
  const reader = new ByteReader()
  reader.reset(body)
  const kind = kinds[reader.u8()]
  if (kind === undefined) throw new MalformedFrameError(0, 'a relayed message has an unknown kind')
  return {
    kind,
    member: reader.u32(),
    route: reader.u53(),
    sequence: reader.u53(),
    frame: reader.bytes(reader.remaining),
  }
}
