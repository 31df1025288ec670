import { clockStepsMax, type ReachedTime } from '@caskade/engine/internal'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'
import { type HealthMetrics, type UnfitReason, unfitReasons } from './verdict-policy.js'

/* Encoding of health messages and of the stored crash count: docs/internals/cluster/peer-formats.md#health-format. */

export const healthType = { ping: messageTypeBase.health, pong: messageTypeBase.health + 1 } as const

const version = 1
/** The version of a message that has a `time`. */
const timedVersion = 2
/** The bit for `isWarming`, in the byte that also has one bit per failed health check. */
const warmingBit = 0x80

/** A member's report on its own health. */
export interface HealthReport extends HealthMetrics {
  readonly reasons: readonly UnfitReason[]
  /** Whether the member is still preloading its SSTables after startup. See warmup-policy.ts. */
  readonly isWarming: boolean
}

export interface HealthMessage extends HealthReport {
  /** Identifies a ping, and is echoed in its pong. */
  readonly token: number
  readonly machineMs: number
  /** The cluster time at the sender, or 0 if no majority has confirmed it. */
  readonly confirmedMs: number
  /** Number of jumps of the sender's system clock. See `ClusterClock.jumps`. */
  readonly jumps: number
  /** See `SharedOffset.report`. */
  readonly time?: ReachedTime | undefined
}

export function encodeHealth(message: HealthMessage): Uint8Array {
  const { reasons, starvedShare, crashes, jumps, syncMs, token, machineMs, confirmedMs, time } = message
  return written((writer) => {
    writer.u8(time === undefined ? version : timedVersion)
    writer.u8(
      reasons.reduce((bits, reason) => bits | (1 << unfitReasons.indexOf(reason)), message.isWarming ? warmingBit : 0),
    )
    writer.u8(Math.round(100 * starvedShare))
    writer.u8(crashes)
    writer.u32(jumps)
    for (const value of [syncMs, token, machineMs, confirmedMs]) writer.u53(Math.max(0, Math.floor(value)))
    if (time === undefined) return
    writer.u53(Math.max(0, Math.floor(time.timeMs)))
    writer.u8(Number(time.isExact))
    writer.u8(time.steps.length)
    for (const { atMs, offsetMs } of time.steps) for (const value of [atMs, offsetMs]) writer.u53(value)
  })
}

export function decodeHealth(body: Uint8Array): HealthMessage {
  const reader = new ByteReader()
  reader.reset(body)
  const given = reader.u8()
  if (given !== version && given !== timedVersion)
    throw new MalformedFrameError(0, 'the health message has an unknown version')
  const bits = reader.u8()
  const message = {
    reasons: unfitReasons.filter((_, bit) => (bits >> bit) & 1),
    isWarming: (bits & warmingBit) !== 0,
    starvedShare: reader.u8() / 100,
    crashes: reader.u8(),
    jumps: reader.u32(),
    syncMs: reader.u53(),
    token: reader.u53(),
    machineMs: reader.u53(),
    confirmedMs: reader.u53(),
    ...(given === timedVersion && { time: readTime(reader) }),
  }
  reader.expectEnd()
  return message
}

function readTime(reader: ByteReader): ReachedTime {
  const [timeMs, isExact, length] = [reader.u53(), reader.u8() !== 0, reader.u8()]
  if (length > clockStepsMax) throw new MalformedFrameError(0, 'the health message has too many clock steps')
  return { timeMs, isExact, steps: Array.from({ length }, () => ({ atMs: reader.u53(), offsetMs: reader.u53() })) }
}

/**
 * Metadata key under which the node stores how often its process has crashed in a row. The stored count already
 * includes the running process, in case it crashes. After a clean shutdown, the next start ignores the count.
 */
export const crashesName = 'crashes'

export const encodeCrashes = (crashes: number): Uint8Array => Uint8Array.of(version, Math.min(crashes, 255))

export const decodeCrashes = (bytes: Uint8Array | undefined): number => (bytes?.[0] === version ? (bytes[1] ?? 0) : 0)
