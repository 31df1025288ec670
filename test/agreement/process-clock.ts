import { hourMs } from './model.js'

const { now } = Date
let aheadMs = 0

/** Puts the clock of this process forward, to ten minutes after the next full hour. Records expire only then. */
export function passHour(): void {
  aheadMs += hourMs - (Date.now() % hourMs) + hourMs / 6
}

Date.now = () => now() + aheadMs
