import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'
import type { BootTime } from '../io/storage.js'
import type { ClockSteps } from '../tools/clock-steps.js'
import { clockStepsMax } from '../tools/store-time.js'

/**
 * The CLOCK file has two slots, which are written alternately so that one is always intact. See
 * docs/internals/engine/clock-format.md.
 *
 *   slot: magic u64 | version u32 | time f64 | serial u32 | boot id u32 | uptime f64 | held u16 | steps u16 |
 *         (at f64 | offset f64)… | crc u32
 *   slot of version 1: magic u64 | version u32 | time f64 | crc u32
 */
/** "CSKDCLK\n" */
const clockMagic = 0x0a4b4c43444b5343n
const clockVersion = 2
const firstSlotBytes = 24
const stepsAt = 40
const stepBytes = 16
export const slotBytes = 512
export const clockFileBytes = 2 * slotBytes

export interface ClockSlot {
  readonly timeMs: number
  /** Counts the writes of the file, modulo 2^32. */
  readonly serial: number
  /** The machine's uptime at `timeMs`, if that time is exact. */
  readonly boot: BootTime | undefined
  /** See `StoreTime.isHeld`. */
  readonly isHeld: boolean
  readonly steps: ClockSteps
}

/** Writes the slot that belongs to the serial number, and returns its position. */
export function writeSlot(bytes: Uint8Array, { timeMs, serial, boot, isHeld, steps }: ClockSlot): number {
  const [view, start] = [viewOf(bytes), (serial % 2) * slotBytes]
  view.setBigUint64(start, clockMagic, true)
  view.setUint32(start + 8, clockVersion, true)
  view.setFloat64(start + 12, timeMs, true)
  view.setUint32(start + 20, serial, true)
  view.setUint32(start + 24, boot?.id ?? 0, true)
  view.setFloat64(start + 28, boot?.uptimeMs ?? 0, true)
  view.setUint16(start + 36, Number(isHeld), true)
  view.setUint16(start + 38, steps.length, true)
  let at = start + stepsAt
  for (const { atMs, offsetMs } of steps) {
    view.setFloat64(at, atMs, true)
    view.setFloat64(at + 8, offsetMs, true)
    at += stepBytes
  }
  view.setUint32(at, crc32(bytes, view, start, at, 0), true)
  return start
}

/** Returns the contents of a slot, or `undefined` if the slot is blank, corrupt or of an unknown format version. */
export function readSlot(bytes: Uint8Array, slot: number): ClockSlot | undefined {
  const isFirstVersion = bytes.length < clockFileBytes
  const start = slot * (isFirstVersion ? firstSlotBytes : slotBytes)
  if (bytes.length < start + firstSlotBytes) return undefined
  const view = viewOf(bytes)
  const count = isFirstVersion ? 0 : Math.min(view.getUint16(start + 38, true), clockStepsMax)
  const end = start + (isFirstVersion ? firstSlotBytes - 4 : stepsAt + count * stepBytes)
  const isIntact =
    view.getBigUint64(start, true) === clockMagic &&
    view.getUint32(start + 8, true) === (isFirstVersion ? 1 : clockVersion) &&
    view.getUint32(end, true) === crc32(bytes, view, start, end, 0)
  if (!isIntact) return undefined
  const numberAt = (at: number): number => view.getFloat64(start + at, true)
  const timeMs = numberAt(12)
  if (isFirstVersion) return { timeMs, serial: 0, boot: undefined, isHeld: true, steps: [] }
  const steps = Array.from({ length: count }, (_, i) => ({
    atMs: numberAt(stepsAt + i * stepBytes),
    offsetMs: numberAt(stepsAt + i * stepBytes + 8),
  }))
  const id = view.getUint32(start + 24, true)
  const boot = id === 0 ? undefined : { id, uptimeMs: numberAt(28) }
  return { timeMs, serial: view.getUint32(start + 20, true), boot, isHeld: view.getUint16(start + 36, true) > 0, steps }
}

/** Returns the intact slot that was written last. */
export function newestSlot(bytes: Uint8Array): ClockSlot | undefined {
  const [first, second] = [readSlot(bytes, 0), readSlot(bytes, 1)]
  if (first === undefined || second === undefined) return first ?? second
  return ((second.serial - first.serial) | 0 || second.timeMs - first.timeMs) > 0 ? second : first
}
