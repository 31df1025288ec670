const unitMs = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Parses a duration such as `90s`, `10m`, `1.5h` or `7d` into milliseconds. Returns `undefined` if it is invalid. */
export function durationOf(text: string): number | undefined {
  const [, count, unit] = /^(\d+(?:\.\d+)?)([smhd])$/.exec(text) ?? []
  return unit === undefined ? undefined : Math.round(Number(count) * unitMs[unit as keyof typeof unitMs])
}
