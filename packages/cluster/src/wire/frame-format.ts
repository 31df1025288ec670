import { crc32 } from 'node:zlib'
import type { MemberNumber } from '../port/identity.js'
import type { ByteReader } from './byte-reader.js'
import type { ByteWriter } from './byte-writer.js'
import { MalformedFrameError } from './malformed-frame-error.js'

/*
 * docs/internals/cluster/peer-formats.md#frame-format
 *
 * u32 magic "CPF2" | u32 crc of everything after it | u32 cluster id low, u32 high | u32 member | u32 incarnation |
 * u53 topology epoch | messages: (u8 type | u32 body length | body)*
 */
export const frameMagic = 0x32465043
export const frameHeaderBytes = 32
export const messageHeaderBytes = 5
/** The largest frame that is sent or accepted. Any record of a store fits. */
export const frameBytesMax: number = 512 << 20
/**
 * Maximum size of a multi-master record that a write leaves. It fits the largest that a merge can produce: up to 15
 * replicas may each have independently accepted 4 MiB for one key.
 */
export const recordBytesMax: number = 64 << 20

export interface FrameHeader {
  /**
   * The cluster's 64-bit id, as two 32-bit halves. Keeping it as numbers avoids allocating a hex string for each frame.
   */
  clusterLow: number
  clusterHigh: number
  member: MemberNumber
  incarnation: number
  epoch: number
}

export function writeFrameHeader(writer: ByteWriter, header: FrameHeader): void {
  writer.u32(frameMagic)
  writer.u32(0)
  writer.u32(header.clusterLow)
  writer.u32(header.clusterHigh)
  writer.u32(header.member)
  writer.u32(header.incarnation)
  writer.u53(header.epoch)
}

/** Fills in the checksum. Must be called after the last message. */
export function sealFrame(frame: Uint8Array): void {
  const crc = crc32(frame.subarray(8))
  frame[4] = crc
  frame[5] = crc >>> 8
  frame[6] = crc >>> 16
  frame[7] = crc >>> 24
}

/**
 * Validates a frame and reads its header, leaving `reader` at the first message.
 *
 * @throws MalformedFrameError if the frame has another format or is corrupt. No part of such a frame may be used.
 */
export function readFrameHeader(frame: Uint8Array, reader: ByteReader, into: FrameHeader): void {
  if (frame.length > frameBytesMax)
    throw new MalformedFrameError(0, `a frame must have at most ${frameBytesMax} bytes, got ${frame.length}`)
  reader.reset(frame)
  const magic = reader.u32()
  if (magic !== frameMagic)
    throw new MalformedFrameError(0, `the frame has an unknown version (it begins with 0x${magic.toString(16)})`)
  const crc = reader.u32()
  if (crc32(frame.subarray(8)) !== crc) throw new MalformedFrameError(4, 'the checksum does not match')
  into.clusterLow = reader.u32()
  into.clusterHigh = reader.u32()
  into.member = reader.u32()
  into.incarnation = reader.u32()
  into.epoch = reader.u53()
}

/**
 * Returns the sender's member number from a frame header, without validating the frame. 0 if the sender has not joined
 * yet.
 */
export const senderOfFrame = (frame: Uint8Array): MemberNumber =>
  frame[16]! | (frame[17]! << 8) | (frame[18]! << 16) | (frame[19]! << 24)

/** Begins a message. Returns its offset, which `endMessage` needs. */
export function beginMessage(writer: ByteWriter, type: number): number {
  const start = writer.length
  writer.u8(type)
  writer.u32(0)
  return start
}

export function endMessage(writer: ByteWriter, start: number): void {
  writer.setU32(start + 1, writer.length - start - messageHeaderBytes)
}
