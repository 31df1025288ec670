import { ByteReader, ByteWriter } from '@caskade/cluster/internal'

/*
 * Encodes the batches in which pub/sub messages are relayed to peers: docs/internals/server.md#published-message-format
 */

export interface PublishedMessage {
  /** Whether the message comes from SPUBLISH, whose channels are a separate namespace. */
  readonly isSharded: boolean
  readonly channel: Uint8Array
  readonly payload: Uint8Array
}

/** The first byte of a batch. It distinguishes batches from other peer requests, which are JSON objects. */
export const batchVersion = 1

export const messageBytes = ({ channel, payload }: PublishedMessage): number => 9 + channel.length + payload.length

export function beginBatch(): ByteWriter {
  const batch = new ByteWriter()
  batch.u8(batchVersion)
  return batch
}

export function writeMessage(batch: ByteWriter, { isSharded, channel, payload }: PublishedMessage): void {
  batch.u8(Number(isSharded))
  batch.longBytes(channel)
  batch.longBytes(payload)
}

/**
 * Calls `deliver` for each message of the batch, and returns the encoded response. `deliver` returns the message's
 * number of receivers.
 */
export function deliverBatch(batch: Uint8Array, deliver: (message: PublishedMessage) => number): Uint8Array {
  const reader = new ByteReader()
  const response = new ByteWriter(64)
  reader.reset(batch, 1)
  while (reader.remaining > 0)
    response.varint(deliver({ isSharded: reader.u8() === 1, channel: reader.longBytes(), payload: reader.longBytes() }))
  return response.copy()
}

export function readReceivers(response: Uint8Array): number[] {
  const reader = new ByteReader()
  const receivers: number[] = []
  reader.reset(response)
  while (reader.remaining > 0) receivers.push(reader.varint())
  return receivers
}

/**
 * Maximum size of a pub/sub message, or of a list of names, that is sent to a peer. It must fit into one frame of the
 * peer transport.
 */
export const relayedBytesMax = 12 * 1024 * 1024
