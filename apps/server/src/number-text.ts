// Formats numbers for display. The admin page also imports this file, so it must not use Node APIs.

const rounded = (value: number) => String(Math.round(value))

/**
 * Formats a count with thousands separators. It avoids `toLocaleString`, whose first call blocks the event loop for
 * about 20 ms.
 */
export const countText = (value: number): string => rounded(value).replace(/\B(?=(\d{3})+$)/g, ',')

/** Formats a count with its noun, such as `1 partition` or `1,024 partitions`. */
export const countOf = (value: number, noun: string): string => `${countText(value)} ${noun}${value === 1 ? '' : 's'}`

export function bytesText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let unit = 0
  let value = bytes
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024
  return `${unit === 0 || value >= 100 ? rounded(value) : value.toFixed(1)} ${units[unit]}`
}

export function latencyText(us: number | undefined): string {
  if (us === undefined) return '–'
  const [value, unit] = us < 1000 ? [us, 'µs'] : us < 1e6 ? [us / 1000, 'ms'] : [us / 1e6, 's']
  return `${Number(value.toPrecision(2))} ${unit}`
}

export function durationText(ms: number): string {
  const seconds = Math.max(0, ms / 1000)
  if (seconds < 120) return `${rounded(seconds)} s`
  if (seconds < 7200) return `${rounded(seconds / 60)} min`
  return seconds < 2 * 86_400 ? `${rounded(seconds / 3600)} h` : `${rounded(seconds / 86_400)} days`
}

/** Formats a timestamp as the local time of day. */
export const clockText = (ms: number): string => new Date(ms).toTimeString().slice(0, 8)

/** Describes how much change history is currently retained, and the retention limits. */
export const historyText = (history: Record<'keptMs' | 'keepMs' | 'bytes' | 'bytesMax', number>): string =>
  `keeps ${durationText(history.keptMs)} in ${bytesText(history.bytes)}; at most ${durationText(history.keepMs)} and ${bytesText(history.bytesMax)}`

/** Describes the age of the oldest multi-master change that is not in the history yet. */
export const unpublishedText = (ms: number): string =>
  ms === 0
    ? 'all changes are published'
    : `the oldest unpublished change is ${ms < 1000 ? `${Math.ceil(ms)} ms` : durationText(ms)} old`

export function evictionText({
  maxmemory,
  policy,
  bytes,
  sparedBuckets,
}: {
  maxmemory: number
  policy: string
  bytes?: number | undefined
  sparedBuckets?: readonly string[] | undefined
}): string {
  const limit = bytesText(maxmemory)
  if (policy === 'noeviction') return `off: the limit of ${limit} has no effect with the policy noeviction`
  const used = bytes === undefined ? '' : `; ${bytesText(bytes)} at the last count`
  const spared = sparedBuckets === undefined ? '' : `; ${sparedText(sparedBuckets)}`
  return `on: ${policy.startsWith('volatile') ? 'keys with an expiry' : 'keys'} are deleted above ${limit} (${policy})${used}${spared}`
}

export function bucketLimitText(limit: {
  prefix: string
  maxBytes: number
  bytes?: number | undefined
  isMultiMaster?: boolean | undefined
}): string {
  const name = limit.prefix === '' ? 'the default bucket' : `the bucket ${JSON.stringify(limit.prefix)}`
  const size = bytesText(limit.maxBytes)
  if (limit.isMultiMaster)
    return `off: the limit of ${size} has no effect, because the keys of ${name} are multi-master`
  const used = limit.bytes === undefined ? '' : `; ${bytesText(limit.bytes)} at the last count`
  return `on: keys of ${name} are deleted above ${size}${used}`
}

/** Names the buckets that a size limit does not cover. */
export const sparedText = (prefixes: readonly string[]): string =>
  `multi-master keys are neither counted nor evicted (${prefixes.map((prefix) => (prefix === '' ? 'the default bucket' : JSON.stringify(prefix))).join(', ')})`
