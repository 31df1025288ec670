const factors: Record<string, number> = { '': 1, k: 1e3, m: 1e6, g: 1e9 }

/** Parses an integer from `min` to `max`, such as `100000`, `100K` or `1.5M`. */
export function parseCount(name: string, text: string, min: number, max = Number.MAX_SAFE_INTEGER): number {
  const match = /^(\d+(?:\.\d+)?)([kmg]?)$/i.exec(text.trim())
  const count = match === null ? Number.NaN : Number(match[1]) * factors[match[2]!.toLowerCase()]!
  if (!Number.isInteger(count) || count < min || count > max) {
    const range = max === Number.MAX_SAFE_INTEGER ? `of ${min} or more` : `from ${min} to ${max}`
    throw new Error(`${name} must be a whole number ${range} (K, M and G allowed), got '${text}'`)
  }
  return count
}

const unitMs = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Parses a duration such as `500ms`, `10m`, `1.5h` or `7d` into milliseconds. Returns `undefined` if it is invalid. */
export function durationOf(text: string): number | undefined {
  const [, count, unit] = /^(\d+(?:\.\d+)?)(ms|[smhd])$/.exec(text.trim()) ?? []
  return unit === undefined ? undefined : Math.round(Number(count) * unitMs[unit as keyof typeof unitMs])
}

/** Parses the duration of the flag `name`. A bare number means seconds. */
export function parseDuration(name: string, text: string): number {
  const ms = durationOf(text.replace(/\d(?=\s*$)/, '$&s'))
  if (ms === undefined) throw new Error(`${name} must be a time such as 10s, 500ms or 2m, got '${text}'`)
  return ms
}

/** Parses a number from 0 to 1. */
export function parseFraction(name: string, text: string): number {
  const fraction = Number(text)
  if (text.trim() === '' || !(fraction >= 0 && fraction <= 1))
    throw new Error(`${name} must be a fraction from 0 to 1, got '${text}'`)
  return fraction
}

/** Parses `host:port`, `[::1]:port` or `:port`. The default host is 127.0.0.1. */
export function parseTarget(text: string): { host: string; port: number } {
  const match = /^(?:\[([^\]]+)\]|([^:[\]/]*)):(\d+)$/.exec(text.trim())
  const port = Number(match?.[3])
  if (match === null || !(port >= 1 && port <= 65535))
    throw new Error(`--target must be HOST:PORT, got '${text.replace(/.*@/s, '…@')}'`)
  return { host: match[1] ?? (match[2] || '127.0.0.1'), port }
}
