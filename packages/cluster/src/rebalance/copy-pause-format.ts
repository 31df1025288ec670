import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/*
 * Wire format of the report that a member has paused the copies to its disk. See
 * docs/internals/cluster/peer-formats.md.
 */

export const copyPauseType = { report: messageTypeBase.rebalance + 2 } as const

export interface CopyPauseReport {
  /** False in the one report that follows the end of a pause. */
  readonly isPaused: boolean
  readonly freeBytes: number
  readonly headroomBytes: number
}

export const encodeCopyPauseReport = ({ isPaused, freeBytes, headroomBytes }: CopyPauseReport): Uint8Array =>
  written((writer) => {
    writer.u8(Number(isPaused))
    // Clamp to a safe integer, because some network file systems report exabytes.
    for (const bytes of [freeBytes, headroomBytes]) writer.u53(Math.min(bytes, Number.MAX_SAFE_INTEGER))
  })

export function decodeCopyPauseReport(body: Uint8Array): CopyPauseReport {
  const reader = new ByteReader()
  reader.reset(body)
  const state = reader.u8()
  if (state > 1)
    throw new MalformedFrameError(reader.position, `the flag that pauses rebalancing must be 0 or 1, got ${state}`)
  const report = { isPaused: state === 1, freeBytes: reader.u53(), headroomBytes: reader.u53() }
  reader.expectEnd()
  return report
}
