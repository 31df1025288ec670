import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* docs/cluster/peer-formats.md#relay-format */

/** The body of each is an envelope. */
export const relayType = {
  /** On its way to the relay. Its `member` is the receiver. */
  forward: messageTypeBase.relay,
  /** On its last hop. Its `member` is the sender. */
  deliver: messageTypeBase.relay + 1,
} as const

/**
 * - `frame`, `bulk`: a whole frame, for the ordinary or the bulk connection.
 * - `query`: the sender hears nothing from the receiver, which answers with a `reply` and a direct `probe`.
 * - `request`: as `query`, and the receiver is to send its frames through this relay. It answers `refused` if it has left
 *   that route.
 * - `drain`: no more frames follow on this route. The receiver answers `drained` if it has got them all.
 * - `resume`: sent directly, ahead of the first direct frame after the route.
 *
 * The order is that of their numbers in the format.
 */
const kinds = ['frame', 'bulk', 'query', 'request', 'reply', 'refused', 'probe', 'drain', 'drained', 'resume'] as const
export type EnvelopeKind = (typeof kinds)[number]

export interface Envelope {
  readonly kind: EnvelopeKind
  readonly member: MemberNumber
  /** Identifies one use of a relay. The receiver of the frames chooses ascending numbers. */
  readonly route: number
  /** The number of frames that were sent on the route before this envelope. */
  readonly sequence: number
  /** Empty unless the kind is `frame` or `bulk`. */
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

/** The frame is a view of `body`. */
export function decodeEnvelope(body: Uint8Array): Envelope {
  const reader = new ByteReader()
  reader.reset(body)
  const kind = kinds[reader.u8()]
  if (kind === undefined) throw new MalformedFrameError(0, 'an envelope of an unknown kind')
  return {
    kind,
    member: reader.u32(),
    route: reader.u53(),
    sequence: reader.u53(),
    frame: reader.bytes(reader.remaining),
  }
}
