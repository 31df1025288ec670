import { durationText } from '../number-text.js'

/**
 * Describes the age of the multi-master keys in a continuous backup. Their buckets have no history, so the keys are
 * older than the recovery point `atMs`.
 */
export const multiMasterAgeText = (multiMasterAtMs: number, atMs: number): string =>
  `multi-master keys date from the base of ${new Date(multiMasterAtMs).toISOString()}, ` +
  `${durationText(Math.max(0, atMs - multiMasterAtMs))} before the recovery point`
