import { type Cancel, every } from '@caskade/engine/internal'
import type { Partitions } from '../routing/partitions.js'

/** A clock that differs by more is reported. */
export const clockOffsetMaxMs = 1000
const everyMs = 2000

/** One question to another node. */
export interface ClockReading {
  /** The own clock when the question left. */
  readonly ownMs: number
  readonly otherMs: number
  /** Until the answer came. */
  readonly tookMs: number
}

/**
 * By how much the own clock is at least ahead of the median of all clocks; negative: behind. The time that messages take
 * never counts as a difference. Of two nodes that differ, both report it.
 */
export function clockOffsetMs(readings: readonly ClockReading[]): number {
  const aheadOf = ({ ownMs, otherMs, tookMs }: ClockReading) =>
    otherMs < ownMs ? ownMs - otherMs : Math.min(0, ownMs + Math.ceil(tookMs) - otherMs)
  const offsets = [0, ...readings.map(aheadOf)].sort((a, b) => a - b)
  const [lower, upper] = [offsets[(offsets.length - 1) >> 1]!, offsets[offsets.length >> 1]!]
  return Math.abs(lower) > Math.abs(upper) ? lower : upper
}

/** Compares the clock of this node with those of the others, every two seconds. */
export class ClockWatch {
  /** See `clockOffsetMs`. */
  offsetMs = 0
  readonly #cancelTimer: Cancel

  /** `onWrong` is called when the offset begins to be too large. */
  constructor(partitions: Partitions, clock: () => number, onWrong: (offsetMs: number) => void) {
    partitions.topics.set('clock', () => clock())
    const read = async (node: number): Promise<ClockReading[]> => {
      const [ownMs, start] = [clock(), partitions.runtime.nowMs()]
      const otherMs = await partitions.askNode<number>(node, { about: 'clock' })
      return otherMs === undefined ? [] : [{ ownMs, otherMs, tookMs: partitions.runtime.nowMs() - start }]
    }
    const compare = async () => {
      const offsetMs = clockOffsetMs((await Promise.all(partitions.livingOthers.map(read))).flat())
      if (Math.abs(offsetMs) > clockOffsetMaxMs && Math.abs(this.offsetMs) <= clockOffsetMaxMs) onWrong(offsetMs)
      this.offsetMs = offsetMs
    }
    this.#cancelTimer = every(partitions.runtime, everyMs, compare)
  }

  stop(): void {
    this.#cancelTimer()
  }
}
