import { actorOf, epochOfActor, memberOfActor } from '../multi-master/causality/actor.js'
import type { VersionVector } from '../multi-master/causality/version-vector.js'
import { decodeRecord, encodeRecord } from '../multi-master/record/record-format.js'
import type { RecordState, Sibling } from '../multi-master/record/record-state.js'

/*
 * A notation for multi-master records in tests: `A2 B1 | A2=x@20 B1=y@10`, the history and then the siblings.
 *
 * - A dot is a letter for the member and a counter. An epoch other than 1 follows the letter in parentheses: `A(2)7`.
 * - A sibling is its dot, `=` and its value, or `-` for a tombstone. Its stamp follows as `@ms` or `@ms.logical`, then
 *   an optional time of revision `^ms` or `^ms.logical`, expiry `~ms` and request id `#high.low`, and `!` if it is
 *   eventual.
 */

const siblingPattern = /^(.+?)(?:=(\w*)|-)@(\d+)(?:\.(\d+))?(?:\^(\d+)(?:\.(\d+))?)?(?:~(\d+))?(?:#(\d+)\.(\d+))?(!)?$/
const wordsOf = (text: string): string[] => text.split(' ').filter((word) => word !== '')

function dotOf(text: string): [actor: number, counter: number] {
  const [, letter, epoch = 1, counter] = /^([A-Z])(?:\((\d+)\))?(\d+)$/.exec(text)!
  return [actorOf(letter!.charCodeAt(0) - 64, Number(epoch)), Number(counter)]
}

function dotText(actor: number, counter: number): string {
  const epoch = epochOfActor(actor)
  return `${String.fromCharCode(64 + memberOfActor(actor))}${epoch === 1 ? '' : `(${epoch})`}${counter}`
}

export const vectorOf = (text: string): VersionVector => wordsOf(text).flatMap(dotOf)

export const vectorText = (vector: VersionVector): string =>
  vector.flatMap((actor, i) => (i % 2 === 0 ? dotText(actor, vector[i + 1]!) : [])).join(' ')

export function siblingOf(text: string): Sibling {
  const [, dot, value, ms, logical = 0, revisedMs, revisedLogical = 0, expiresAt = 0, high = 0, low = 0, eventual] =
    siblingPattern.exec(text)!
  const [actor, counter] = dotOf(dot!)
  return {
    actor,
    counter,
    stampMs: Number(ms),
    stampLogical: Number(logical),
    revisedAt:
      revisedMs === undefined ? undefined : { stampMs: Number(revisedMs), stampLogical: Number(revisedLogical) },
    isEventual: eventual === undefined ? undefined : true,
    expiresAt: Number(expiresAt),
    tombstone: value === undefined,
    requestHigh: Number(high),
    requestLow: Number(low),
    value: Buffer.from(value ?? ''),
  }
}

export function siblingText(sibling: Sibling): string {
  const { actor, counter, stampMs, stampLogical, expiresAt, tombstone, requestHigh, requestLow, value } = sibling
  return [
    dotText(actor, counter),
    tombstone ? '-' : `=${Buffer.from(value)}`,
    `@${stampMs}`,
    stampLogical === 0 ? '' : `.${stampLogical}`,
    sibling.revisedAt ? `^${sibling.revisedAt.stampMs}` : '',
    sibling.revisedAt?.stampLogical ? `.${sibling.revisedAt.stampLogical}` : '',
    expiresAt === 0 ? '' : `~${expiresAt}`,
    requestHigh + requestLow === 0 ? '' : `#${requestHigh}.${requestLow}`,
    sibling.isEventual ? '!' : '',
  ].join('')
}

export function stateOf(text: string): RecordState {
  const [history, siblings] = text.split('|')
  return { history: vectorOf(history!), siblings: wordsOf(siblings!).map(siblingOf) }
}

export const recordOf = (text: string): Uint8Array => encodeRecord(stateOf(text))

/** Returns `undefined` for an absent record. */
export function recordText(record: Uint8Array | undefined): string | undefined {
  if (record === undefined) return undefined
  const { history, siblings } = decodeRecord(record)
  return `${vectorText(history)} | ${siblings.map(siblingText).join(' ')}`
}
