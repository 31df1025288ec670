import { expect, test } from 'vitest'
import { recordOf, vectorOf, vectorText } from '../../testing/test-records.js'
import {
  coversSession,
  decodeContext,
  decodeSession,
  encodeContext,
  hasSeenRecord,
  joinContexts,
} from './context-format.js'

/** Encodes `history@ms.logical`. */
function contextOf(text: string, keyHash = 1): Uint8Array {
  const [history, ms = 0, logical = 0] = text.split(/[@.]/)
  return encodeContext({ keyHash, history: vectorOf(history!), stampMs: Number(ms), stampLogical: Number(logical) })
}

const sessionOf = (...contexts: string[]) =>
  contexts.map((each) => contextOf(each)).reduce(joinContexts, new Uint8Array())

test.each([
  [['A1@1.300'], ['A1@1.300']],
  [['A1@5', 'A2@3'], ['A2@5.0']],
  [['A2@5.1', 'A1@5.2'], ['A2@5.2']],
  [
    ['B1@5', 'A1@3'],
    ['A1@3.0', 'B1@5.0'],
  ],
  [
    ['A1@1', 'B1@2', 'C1@3', 'A1 B1@4'],
    ['C1@3.0', 'A1 B1@4.0'],
  ],
  [[...'ABCDEFGH'].map((actor, i) => `${actor}1@${i}`), [...'ABCDEFGH'].map((actor, i) => `${actor}1@${i}.0`)],
  [
    [...'ABCDEFGHI'].map((actor, i) => `${actor}1@${i}`),
    ['A1 B1@1.0', ...[...'CDEFGHI'].map((actor, i) => `${actor}1@${i + 2}.0`)],
  ],
])('a session that has seen %j keeps %j', (seen, kept) => {
  const session = joinContexts(sessionOf(...seen), new Uint8Array())
  const texts = decodeSession(session).map((each) => `${vectorText(each.history)}@${each.stampMs}.${each.stampLogical}`)
  expect(texts).toEqual(kept)
})

test.each([
  ['A1 B2 | B2=x@1', 0, true],
  ['A1 B1 | B1=x@1', 19, false],
  ['A1 B1 | B1=x@1', 20, true],
  ['B2 | B2=x@1', 9, false],
  ['B2 | B2=x@1', 10, true],
  [undefined, 19, false],
  [undefined, 20, true],
])('%s, repaired through %i, covers a session with A1@10 and B2@20: %s', (record, repairedMs, expected) => {
  const session = decodeSession(sessionOf('A1@10', 'B2@20'))
  expect(coversSession(record === undefined ? record : recordOf(record), session, repairedMs)).toBe(expected)
})

test('a context has seen a record only if it is well-formed and has exactly its history', () => {
  const record = recordOf('A1 B2 | A1=x@1 B2=y@2')
  const exact = contextOf('A1 B2')
  const wrong = [0, 13, 14, 15, exact.length - 1].map((at) => exact.with(at, 9))
  const others = [...['A1', 'A1 B2 C1'].map((each) => contextOf(each)), Uint8Array.of(...exact, 0), ...wrong]
  expect([exact, ...others].map((each) => hasSeenRecord(each, record))).toEqual([true, ...others.map(() => false)])
})

const single = contextOf('A1')
const session = sessionOf('A1', 'B1')

test.each([
  ['a wrong first byte', () => decodeContext(single.with(0, 0))],
  ['a missing byte', () => decodeContext(single.subarray(0, -1))],
  ['a counter of 0', () => decodeContext(contextOf('A0'))],
  ['actors out of order', () => decodeContext(contextOf('B1 A1'))],
  ['a repeated actor', () => decodeContext(contextOf('A1 A2'))],
  ['no member', () => decodeContext(single.with(17, 0))],
  ['too great a member', () => decodeContext(single.with(15, 0x20))],
  ['a session of one', () => decodeSession(Uint8Array.of(0xc5, 1, ...single))],
  ['a session with a further byte', () => decodeSession(Uint8Array.of(...session, 0))],
  ['a session with a missing context', () => decodeSession(session.with(1, 3))],
  ['another key than the session', () => joinContexts(session, contextOf('C1', 2))],
])('a context with %s is refused', (_, decode) => {
  expect(decode).toThrow(expect.objectContaining({ code: 'CASKADE_BAD_CONTEXT' }))
})

test('a session can have a context with more than 255 entries', () => {
  const history = Array.from({ length: 300 }, (_, i) => `A(${i + 1})1`).join(' ')
  const decoded = decodeSession(sessionOf(`${history}@1`, 'B1@2'))
  expect(decoded.map((each) => vectorText(each.history))).toEqual([history.replace('(1)', ''), 'B1'])
})
