/** Number of decimal digits of a non-negative safe integer. */
export function digitsOf(value: number): number {
  let digits = 1
  for (let bound = 10; value >= bound; bound *= 10) digits++
  return digits
}

/** Writes a non-negative safe integer as decimal digits into `bytes`, from `start` to `end`. */
export function writeDigits(bytes: Uint8Array, start: number, end: number, value: number): void {
  const high = end - start > 9 ? Math.floor(value / 1e9) : 0
  if (high !== 0) writeDigits(bytes, start, end - 9, high)
  for (let at = end - 1, rest = (value - high * 1e9) | 0; at >= start && at >= end - 9; at--) {
    const next = (rest / 10) | 0
    bytes[at] = 48 + rest - next * 10
    rest = next
  }
}
