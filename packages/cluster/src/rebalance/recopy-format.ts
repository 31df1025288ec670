import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* Wire format of the re-replication reports that members exchange. See docs/internals/cluster/peer-formats.md. */

export const recopyType = { report: messageTypeBase.rebalance + 1 } as const

export interface DiskUse {
  /** Device number of the file system. Nodes on one machine with the same number share a disk. */
  readonly device: number
  /** Size of the file system, or 0 if it reports none. */
  readonly totalBytes: number
  readonly usedBytes: number
  /** The part of `usedBytes` that this node's records occupy. */
  readonly dataBytes: number
}

/**
 * One node's observation about `member`, exchanged for re-replication. The meaning of `value` depends on `kind`:
 *
 * - `dead`: re-replication of the member's partitions should begin in `value` milliseconds.
 * - `back`: the member has returned, and should get its partitions back in `value` milliseconds.
 * - `copied`: the sender has copied `value` thousandths of a partition to the learners that replace the member.
 * - `damaged`: the sender's multi-master records of partition `value` are corrupt, and it needs the member to repair
 *   them.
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
    // Clamp to a safe integer, because some network file systems report exabytes.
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
    if (kind === undefined)
      throw new MalformedFrameError(reader.position, 'a re-replication message has an unknown kind')
    return { member, kind, value: reader.u53() }
  })
  reader.expectEnd()
  return { disk, findings }
}
