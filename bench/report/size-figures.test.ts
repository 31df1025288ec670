import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { readResults } from './results.js'
import { sizeFiguresPath, withSizeFigures } from './size-figures.js'

const source = readFileSync(sizeFiguresPath, 'utf8')

test('`caskade size` has the figures of the results: `npm run -s bench -- docs` writes them', () => {
  expect(source).toBe(withSizeFigures(source, readResults()))
})

const lines = [
  ...[1, 16, 64].map((pipeline) => ({
    bench: `capacity-member-p${pipeline}`,
    keys: 1000,
    mainUsPerOp: 6400 / pipeline,
  })),
  { bench: 'capacity-member-few-keys', keys: 10, mainUsPerOp: 360 },
  { bench: 'capacity-background', threadsUsPerRecord: 77 },
  { bench: 'capacity-below-10-ms', opsPerSec: 900 },
  { bench: 'capacity-below-10-ms', subject: 'caskade-backlog', opsPerSec: 800 },
].map((row) => ({ subject: 'caskade', ...row }))

test('each of its figures follows from one node of ten', () => {
  expect(
    withSizeFigures(source, { capacity: { lines } })
      .match(/\w+: [\d.]+/g)!
      .slice(0, 7)
      .join(', '),
  ).toBe(
    'pipeline1Us: 6400, pipeline16Us: 400, pipeline64Us: 100, nodeRecords: 1000, tenfoldUs: 20, recordUs: 77, below10MsPerSecond: 800',
  )
})

test('a part of a run changes none of them', () => {
  expect(withSizeFigures(source, { capacity: { lines: lines.slice(0, 4) } })).toBe(source)
})
