/**
 * An expiry below this value (September 2001, in milliseconds since the epoch) was probably given in seconds by
 * mistake. Timestamps in seconds stay below it for 30,000 years.
 */
const longAgoMs = 1e12

/** Whether an expiry is so far in the past that it was probably given in seconds. 0 means no expiry. */
export const isLongPast = (expiresAt: number): boolean => expiresAt > 0 && expiresAt < longAgoMs

export const longPastText = (expiresAt: number): string =>
  `expiresAt must be in milliseconds since the epoch, not in seconds: ${expiresAt} means ` +
  new Date(expiresAt).toISOString().slice(0, 10)
