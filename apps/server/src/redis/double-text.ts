/** Formats a double in the notation of Redis 7.2, with the fewest digits that round-trip. */
export function doubleText(value: number): string {
  if (value < 0 || Object.is(value, -0)) return `-${doubleText(-value)}`
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : 'inf'
  if (Number.isSafeInteger(value) || (value >= 0.001 && value < 10_000)) return String(value)
  if (Number.isInteger(value) && value <= 2 ** 62) return String(BigInt(value))
  const scientific = value.toExponential()
  const [digits, exponent] = scientific.replace('.', '').split('e') as [string, string]
  const decimals = digits.length - 1 - Number(exponent)
  if (decimals > 6 || decimals < -7) return scientific
  return decimals > 0 ? String(value) : digits + '0'.repeat(-decimals)
}
