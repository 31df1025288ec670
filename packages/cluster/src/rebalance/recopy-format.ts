import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* docs/cluster/peer-formats.md#recopy-format */

export const recopyType = { report: messageTypeBase.rebalance + 1 } as const

export interface DiskUse {
  /** Nodes of one machine with the same number share the disk. */
  readonly device: number
  /** 0: the file system does not tell. */
  readonly totalBytes: number
  readonly usedBytes: number
  /** The part of them that has this node's records. */
  readonly dataBytes: number
}

/**
 * What a node says about a member:
 *
 * - `dead`: it should be marked out in `value` milliseconds.
 * - `back`: it should get its share again in `value` milliseconds.
 * - `copied`: this node has copied so many thousandths of a partition in its place, for nodes that are no owners yet.
 * - `damaged`: this node needs it to mend its multi-master records of partition `value`.
 */
export interface MemberFinding {
  readonly member: MemberNumber
  readonly kind: 'dead' | 'back' | 'copied' | 'damaged'
  readonly value: number
}

export interface RecopyReport {
  readonly disk: DiskUse
  readonly findings: readonly MemberFinding[]
}

const kinds: readonly MemberFinding['kind'][] = ['dead', 'back', 'copied', 'damaged']

export function encodeRecopyReport({ disk, findings }: RecopyReport): Uint8Array {
  return written((writer) => {
    // Some network file systems claim exabytes.
    const writeRoundedUp = (value: number) => writer.u53(Math.min(Math.ceil(value), Number.MAX_SAFE_INTEGER))
    for (const value of [disk.device, disk.totalBytes, disk.usedBytes, disk.dataBytes]) writeRoundedUp(value)
    writer.u16(findings.length)
    for (const { member, kind, value } of findings) {
      writer.u32(member)
      writer.u8(kinds.indexOf(kind))
      writeRoundedUp(value)
    }
  })
}

export function decodeRecopyReport(body: Uint8Array): RecopyReport {
  const reader = new ByteReader()
  reader.reset(body)
  const disk = { device: reader.u53(), totalBytes: reader.u53(), usedBytes: reader.u53(), dataBytes: reader.u53() }
  const findings = Array.from({ length: reader.u16() }, (): MemberFinding => {
    const [member, kind] = [reader.u32(), kinds[reader.u8()]]
    if (kind === undefined) throw new MalformedFrameError(reader.position, 'a finding of an unknown kind')
    return { member, kind, value: reader.u53() }
  })
  reader.expectEnd()
  return { disk, findings }
}
