import type { ClockSteps, MultiMasterState } from '@caskade/engine'
import { clockExpiryOf, clockTimeOf, offsetOf, storedExpiryOf } from '@caskade/engine/internal'
import type { Operation } from './operations.js'

/* Converts the times of records between store time and the clock, by which clients see and give them. */

interface Timed {
  readonly expiresAt?: number | undefined
  readonly writtenAt?: number | undefined
  readonly timestamp?: number | undefined
  readonly timestampMs?: number | undefined
  readonly siblings?: readonly Timed[] | undefined
  readonly multiMaster?: MultiMasterState | undefined
}

/** Returns a record, a change or the result of a write, with its times by the clock. */
export const byClock = <T extends Timed | undefined>(steps: ClockSteps, timed: T): T =>
  steps.length === 0 || timed === undefined ? timed : converted(steps, timed)

export const allByClock = <T extends Timed | undefined>(steps: ClockSteps, all: readonly T[]): readonly T[] =>
  steps.length === 0 ? all : all.map((each) => byClock(steps, each))

function converted<T extends Timed>(steps: ClockSteps, timed: T): T {
  const { expiresAt, writtenAt, timestamp, timestampMs, siblings, multiMaster } = timed
  return {
    ...timed,
    ...(expiresAt && { expiresAt: clockExpiryOf(offsetOf(steps), expiresAt) }),
    ...(writtenAt && { writtenAt: clockTimeOf(steps, writtenAt) }),
    ...(timestamp && { timestamp: clockTimeOf(steps, timestamp) }),
    ...(timestampMs && { timestampMs: clockTimeOf(steps, timestampMs) }),
    ...(siblings && { siblings: allByClock(steps, siblings) }),
    ...(multiMaster && { multiMaster: converted(steps, multiMaster) }),
  }
}

/** Returns a client's write with its absolute expiries in store time. */
export function inStoreTime(offsetMs: number, write: Operation): Operation {
  if (offsetMs === 0) return write
  const siblings = write.siblings?.map((sibling) => inStoreTime(offsetMs, sibling))
  return { ...write, expiresAt: storedExpiryOf(offsetMs, write.expiresAt), ...(siblings && { siblings }) }
}
