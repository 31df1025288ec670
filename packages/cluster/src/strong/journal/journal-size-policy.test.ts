import { expect, test } from 'vitest'
import { fileBytesFor, LogFileSize } from './journal-size-policy.js'
import { journalSizesFor } from './strong-deps.js'

const mib = 2 ** 20
const config = journalSizesFor(Infinity).earlyTrim!

test.each([
  [64, 0, 0, 4],
  [64, 5, 0.25, 4],
  [64, 5, 0.3, 8],
  [64, 5, 2, 32],
  [64, 5, 2.1, Infinity],
  [64, 320, 0, 8],
  [64, 1400, 0, 32],
  [64, 1500, 0, Infinity],
  [16, 5, 0.5, 8],
  [16, 5, 0.6, Infinity],
])('with checkpoints of %i MiB, %i MiB of data and %d MiB/s, a file has %d MiB', (checkpoint, live, rate, file) => {
  expect(fileBytesFor(config, checkpoint * mib, live * mib, rate * mib)).toBe(file * mib)
})

/** Returns a function that writes at a rate for some time, and returns the size in MiB after each quarter second. */
function logOfSmallStore(): (mibPerSecond: number, seconds: number) => number[] {
  const size = new LogFileSize(config, 64 * mib)
  let [nowMs, written] = [0, 0]
  size.update(nowMs, written, 0)
  return (mibPerSecond, seconds) =>
    Array.from({ length: 4 * seconds }, () => {
      nowMs += 250
      written += (mibPerSecond * mib) / 4
      return size.update(nowMs, written, 0) / mib
    })
}

test('the size rises at once, survives a pause of a second, and falls in one step within two', () => {
  const write = logOfSmallStore()
  expect(write(0, 0.5)).toEqual([4, 4])
  expect(new Set([...write(10, 2), ...write(0, 1), ...write(10, 2)])).toEqual(new Set([Infinity]))
  expect(write(0, 2)).toEqual([...Array(6).fill(Infinity), 4, 4])
})

test('after eight bursts in a row, the size falls only once a minute', () => {
  const write = logOfSmallStore()
  const falls = (count: number) =>
    Array.from({ length: count }, () => [write(10, 1), write(0, 2)][1]!.at(-1)).filter((size) => size === 4).length
  expect(falls(18)).toBe(8)
  expect(falls(200)).toBe(10)
  expect(write(0, 60).at(-1)).toBe(4)
})

test('a rate that swings between two neighbouring sizes does not delay a later shrink', () => {
  const write = logOfSmallStore()
  for (let i = 0; i < 12; i++) expect([write(0.5, 2).at(-1), write(0.25, 2).at(-1)]).toEqual([8, 4])
  write(10, 1)
  expect(write(0, 2).at(-1)).toBe(4)
})
