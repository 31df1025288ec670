import { copyBytes, slotOfKey } from '@caskade/engine'
import type { ImportWrite } from './line-writes.js'

/** A write waiting to be sent. To save memory, it references neither its parsed operation nor its input chunk. */
export interface PackedLine {
  readonly line: number
  /** The key, as latin1. */
  readonly key: string
  readonly slot: number
  /** A shared buffer that holds the write's JSON and a line feed between `start` and `end`. */
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

export interface RequestLimits {
  readonly recordsMax: number
  /** Maximum body size. A request with a single line may exceed it. */
  readonly bytesMax: number
}

export function pack(writes: readonly ImportWrite[]): PackedLine[] {
  const bytes = Buffer.allocUnsafe(writes.reduce((sum, write) => sum + write.bytes.length + 1, 0))
  let end = 0
  return writes.map(({ line, bytes: json, operation: { key } }) => {
    const start = end
    end = copyBytes(json, 0, json.length, bytes, start)
    bytes[end++] = 0x0a
    return { line, key: key.toString('latin1'), slot: slotOfKey(key, 0, key.length), bytes, start, end }
  })
}

export function bodyOf(lines: readonly PackedLine[]): Buffer {
  const body = Buffer.allocUnsafe(lines.reduce((sum, { start, end }) => sum + end - start, 0))
  let at = 0
  for (const { bytes, start, end } of lines) at = copyBytes(bytes, start, end, body, at)
  return body
}

/**
 * Groups NDJSON writes into requests that each go to one leader, and interleaves the leaders round-robin. Writes are
 * sorted by hash slot, so a request has many writes for few partitions. Writes to the same key keep their order.
 */
export function requestsByLeader(
  lines: readonly PackedLine[],
  leaderOf: (slot: number) => unknown,
  { recordsMax, bytesMax }: RequestLimits,
): PackedLine[][] {
  const order = new Float64Array(lines.length).map((_, i) => lines[i]!.slot * lines.length + i).sort()
  const open = new Map<unknown, { turn: number; lines: PackedLine[]; bytes: number }>()
  const turns: PackedLine[][][] = []
  for (const rank of order) {
    const line = lines[rank % lines.length]!
    const leader = leaderOf(line.slot)
    const bytes = line.end - line.start
    let request = open.get(leader)
    if (request === undefined || request.lines.length === recordsMax || request.bytes + bytes > bytesMax) {
      request = { turn: (request?.turn ?? -1) + 1, lines: [], bytes: 0 }
      open.set(leader, request)
      turns[request.turn] ??= []
      turns[request.turn]!.push(request.lines)
    }
    request.lines.push(line)
    request.bytes += bytes
  }
  return turns.flat()
}
