import { durationText } from '../number-text.js'

/**
 * Describes how old the keys of multi-master buckets are in a continuous backup. Writes to those buckets are not in the
 * change history, so the keys date from the last full backup, before the recovery point `atMs`.
 */
export const multiMasterAgeText = (multiMasterAtMs: number, atMs: number): string =>
  `multi-master keys date from the base of ${new Date(multiMasterAtMs).toISOString()}, ` +
  `${durationText(Math.max(0, atMs - multiMasterAtMs))} before the recovery point`
