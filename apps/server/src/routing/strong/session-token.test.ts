import { expect, test } from 'vitest'
import { SessionToken } from './session-token.js'

test('a token knows what was seen of each partition, or more, and stays short', () => {
  const seen = new Map<number, number>()
  let text = ''
  for (let i = 0; i < 100; i++) {
    const partition = (i * 7) % 50
    const version = 2 ** 48 + i
    const token = new SessionToken(text)
    token.observe(partition, version)
    text = token.toString()
    seen.set(partition, version)
    expect(token.of(partition)).toBe(version)
    expect(text.length).toBeLessThan(300)
    for (const [each, least] of seen) expect(new SessionToken(text).of(each)).toBeGreaterThanOrEqual(least)
  }
  // Partition 1000 was never observed, so the token reports the version that all unlisted partitions share. That
  // version must stay below the newest version that was observed.
  expect(new SessionToken(text).of(1000)).toBeLessThan(2 ** 48 + 99)
})

test('after a batch, a token has the 16 newest versions, and the next one for all other partitions', () => {
  const token = new SessionToken('5,2s-6')
  const versionOf = (partition: number) => Number.MAX_SAFE_INTEGER - ((partition * 37) % 100) * 2 ** 40
  for (let partition = 0; partition < 100; partition++) token.observe(partition, versionOf(partition))
  const others = Number.MAX_SAFE_INTEGER - 16 * 2 ** 40
  const newest = [...Array(100).keys()].filter((partition) => versionOf(partition) > others)
  const parts = newest.map((partition) => `${partition.toString(36)}-${versionOf(partition).toString(36)}`)
  expect(token.toString()).toBe([others.toString(36), ...parts].join())
  expect(new SessionToken(token.toString()).toString()).toBe(token.toString())
})

test('a token goes back to no lower version', () => {
  const token = new SessionToken('0')
  token.observe(1, 10)
  token.observe(1, 5)
  expect(token.of(1)).toBe(10)
})

test.each(['?', '0,', '0,1', '0,1-', '1-1', 'zzzzzzzzzzz', '0,1-2-', 'A', '0,1,2-3', ',1-1', '0,-1'])(
  'refuses %s',
  (text) => {
    expect(() => new SessionToken(text)).toThrow('not a valid session token')
  },
)
