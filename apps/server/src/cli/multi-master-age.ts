import { durationText } from '../number-text.js'

/** Multi-master buckets have no history, so their keys in a continuous backup are older than its recovery point `atMs`. */
export const multiMasterAgeText = (multiMasterAtMs: number, atMs: number): string =>
  `multi-master keys date from the base of ${new Date(multiMasterAtMs).toISOString()}, ` +
  `${durationText(Math.max(0, atMs - multiMasterAtMs))} before the recovery point`
