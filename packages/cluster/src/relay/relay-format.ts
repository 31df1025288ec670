import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* docs/cluster/peer-formats.md#relay-format */

export const relayType = {
  /** An envelope on its way to the relay. Its `member` is the receiver. */
  forward: messageTypeBase.relay,
  /** An envelope on its way from the relay. Its `member` is the sender. */
  deliver: messageTypeBase.relay + 1,
  /** Tests the direct link. It has no body and no answer. */
  probe: messageTypeBase.relay + 2,
} as const

/**
 * - `frame`, `bulk`: a whole frame, for the ordinary or the bulk connection.
 * - `query`: the sender hears nothing from the receiver, which answers with a `reply` and a direct probe.
 * - `request`: as `query`, and the receiver is to send its frames through this relay.
 * - `drain`: no more frames follow through this relay. The receiver answers with `drained`.
 *
 * The order is that of their numbers in the format.
 */
const envelopeKinds = ['frame', 'bulk', 'query', 'request', 'reply', 'drain', 'drained'] as const
export type EnvelopeKind = (typeof envelopeKinds)[number]

export interface Envelope {
  readonly kind: EnvelopeKind
  readonly member: MemberNumber
  /** Empty unless the kind is `frame` or `bulk`. */
  readonly frame: Uint8Array
}

export const encodeEnvelope = ({ kind, member, frame }: Envelope): Uint8Array =>
  written((writer) => {
    writer.u8(envelopeKinds.indexOf(kind))
    writer.u32(member)
    writer.bytes(frame)
  })

/** The frame is a view of `body`. */
export function decodeEnvelope(body: Uint8Array): Envelope {
  const reader = new ByteReader()
  reader.reset(body)
  const kind = envelopeKinds[reader.u8()]
  if (kind === undefined) throw new MalformedFrameError(0, 'an envelope of an unknown kind')
  return { kind, member: reader.u32(), frame: reader.bytes(reader.remaining) }
}
