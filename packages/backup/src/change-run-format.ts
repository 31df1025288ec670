import { Buffer } from 'node:buffer'
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { decodeRecords, encodeRecords, RecordCursor } from './backup-record-format.js'
import type { DeletedRange } from './record-merge.js'
import type { DumpPage } from './source.js'

/*
 * docs/internals/backup-formats.md#change-run-format
 *
 *   run    a block with the deleted ranges | blocks of changes | an empty block
 *   block  length of the rest u32 | nonce, 12 bytes | encrypted: length of the last key u32, that key, records | tag, 16 bytes
 */

/**
 * Format version of the sorted run files that a restore writes. It is part of the file name, so that a restore ignores
 * files of another version.
 */
export const runVersion = 1
export const lengthBytes = 4
const nonceBytes = 12
const tagBytes = 16
const blockBytes = 64 << 10
const noBytes: Uint8Array = new Uint8Array()

function u32(number: number): Buffer {
  const bytes = Buffer.allocUnsafe(lengthBytes)
  bytes.writeUInt32LE(number)
  return bytes
}

function sealBlock(records: Uint8Array, last: Uint8Array, key: Uint8Array): Uint8Array {
  const nonce = randomBytes(nonceBytes)
  const cipher = createCipheriv('aes-256-gcm', key, nonce)
  const body = cipher.update(Buffer.concat([u32(last.length), last, records]))
  return Buffer.concat([u32(nonceBytes + body.length + tagBytes), nonce, body, cipher.final(), cipher.getAuthTag()])
}

export function encodeRunStart(ranges: readonly DeletedRange[], key: Uint8Array): Uint8Array {
  const fields = { kind: 'deleteRange', tag: 0, expiresAt: 0, stamp: 0, time: 0 } as const
  return sealBlock(encodeRecords(ranges.map(({ gte, lt }) => ({ ...fields, key: gte, value: lt }))), noBytes, key)
}

export const rangesOfRunStart = ({ records }: DumpPage): DeletedRange[] =>
  Array.from(decodeRecords(records), ({ key, value }) => ({ gte: key.slice(), lt: value.slice() }))

export function encodeRunBlocks(records: Uint8Array, key: Uint8Array): Uint8Array {
  const blocks: Uint8Array[] = []
  for (let start = 0, cursor = new RecordCursor(records); cursor.next();) {
    if (cursor.end - start < blockBytes && cursor.end < records.length) continue
    blocks.push(sealBlock(records.subarray(start, cursor.end), cursor.key, key))
    start = cursor.end
  }
  return Buffer.concat(blocks)
}

export const encodeRunEnd = (key: Uint8Array): Uint8Array => sealBlock(noBytes, noBytes, key)

/** Decrypts a block, given without its length prefix. Returns `undefined` if the block is corrupt. */
export function openRunBlock(block: Uint8Array, key: Uint8Array): DumpPage | undefined {
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, block.subarray(0, nonceBytes), { authTagLength: tagBytes })
    const plain = decipher.setAuthTag(block.subarray(-tagBytes)).update(block.subarray(nonceBytes, -tagBytes))
    decipher.final()
    const keyEnd = lengthBytes + plain.readUInt32LE(0)
    return {
      records: plain.subarray(keyEnd),
      last: keyEnd > lengthBytes ? plain.subarray(lengthBytes, keyEnd) : undefined,
    }
  } catch {
    return undefined
  }
}
