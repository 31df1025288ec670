import { expect, test } from 'vitest'
import { compare, compareInTurns } from './measurement.js'

const ours = (subject: string) => subject.startsWith('caskade-')

test('the best peer is the fastest, for disk use the smallest, for opening the quickest', () => {
  const measurements = [
    { bench: 'put', subject: 'caskade-lsm', n: 1, opsPerSec: 900 },
    { bench: 'put', subject: 'lmdb', n: 1, opsPerSec: 100 },
    { bench: 'put', subject: 'sqlite', n: 1, opsPerSec: 300 },
    { bench: 'disk', subject: 'caskade-lsm', n: 1, diskBytes: 120 },
    { bench: 'disk', subject: 'lmdb', n: 1, diskBytes: 100 },
    { bench: 'disk', subject: 'sqlite', n: 1, diskBytes: 200 },
    { bench: 'reopen', subject: 'caskade-lsm', n: 1, maxUs: 50 },
    { bench: 'reopen', subject: 'sqlite', n: 1, maxUs: 100 },
    { bench: 'get-borrowed', subject: 'caskade-lsm', n: 1, opsPerSec: 5 },
  ]
  expect(compare(measurements, ours)).toEqual([
    { bench: 'put', subject: 'caskade-lsm', bestPeer: 'sqlite', ratio: 3 },
    { bench: 'disk', subject: 'caskade-lsm', bestPeer: 'lmdb', ratio: 0.833 },
    { bench: 'reopen', subject: 'caskade-lsm', bestPeer: 'sqlite', ratio: 2 },
  ])
})

test('stores in turns have their median round, and each ratio the spread of its rounds', async () => {
  const rates = { ours: [40, 42, 38], slow: [1, 9, 1], fast: [20, 20, 20] }
  const found = await compareInTurns(
    Object.keys(rates),
    { rounds: 3, isOurs: (name) => name === 'ours' },
    (subject) => [{ bench: 'put', subject, n: 1, opsPerSec: rates[subject as 'ours'].shift()! }],
  )
  expect(found.lines.map(({ opsPerSec }) => opsPerSec)).toEqual([40, 1, 20])
  expect(found.comparisons).toEqual([{ bench: 'put', subject: 'ours', bestPeer: 'fast', ratio: 2, spreadPercent: 10 }])
})

test('a single round has no spread', async () => {
  const found = await compareInTurns(['caskade-lsm', 'lmdb'], { rounds: 1, isOurs: ours }, (subject) => [
    { bench: 'put', subject, n: 1, opsPerSec: ours(subject) ? 30 : 10 },
  ])
  expect(found.comparisons).toEqual([{ bench: 'put', subject: 'caskade-lsm', bestPeer: 'lmdb', ratio: 3 }])
})
