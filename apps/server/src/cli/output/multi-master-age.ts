import { countOf, durationText } from '../../number-text.js'

/** Describes how far the keys of multi-master buckets are behind the recovery point `atMs` of a continuous backup. */
export function multiMasterAgeText(multiMasterAtMs: number, atMs: number, unreachableNodes = 0): string {
  const text =
    `multi-master keys have all writes up to ${new Date(multiMasterAtMs).toISOString()}, ` +
    `${durationText(Math.max(0, atMs - multiMasterAtMs))} before the recovery point`
  if (unreachableNodes === 0) return text
  return `${text}, except any that were only on ${countOf(unreachableNodes, 'unreachable node')}`
}
