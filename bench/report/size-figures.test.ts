import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { readResults } from './results.js'
import { loadFiguresOf, sizeFiguresPath, withSizeFigures } from './size-figures.js'

const source = readFileSync(sizeFiguresPath, 'utf8')

test('`caskade size` has the figures of the results: `npm run -s bench -- docs` writes them', () => {
  expect(source).toBe(withSizeFigures(source, readResults()))
})

const lines = [
  ...[1, 16, 64].map((pipeline) => ({
    bench: `capacity-member-p${pipeline}`,
    keys: 1000,
    mainUsPerOp: 6400 / pipeline,
    cpuUsPerOp: 8000 / pipeline,
  })),
  { bench: 'capacity-member-few-keys', keys: 10, mainUsPerOp: 360 },
  { bench: 'capacity-background', threadsUsPerRecord: 77 },
].map((row) => ({ subject: 'caskade', ...row }))

test('each of its figures follows from one node of ten', () => {
  expect(
    withSizeFigures(source, { capacity: { lines } })
      .match(/\w+: [\d.]+/g)!
      .slice(0, 6)
      .join(', '),
  ).toBe('pipeline1Us: 6400, pipeline16Us: 400, pipeline64Us: 100, nodeRecords: 1000, tenfoldUs: 20, recordUs: 77')
})

test('a part of a run changes none of them', () => {
  expect(withSizeFigures(source, { capacity: { lines: lines.slice(0, 4) } })).toBe(source)
})

const loadsWith = (...shares: number[]) => ({
  'capacity-loads': {
    lines: [
      ...['strong', 'multi-master']
        .flatMap((mode) => [`${mode}, pipelines`, `${mode}, single HTTP requests`])
        .flatMap((load, i) => [
          { bench: 'capacity-below-10-ms', subject: load, coreShare: 0.9 },
          { bench: 'capacity-below-10-ms', subject: `${load}, a dead peer`, coreShare: shares[i]! },
        ]),
      { bench: 'capacity-request', subject: 'strong', cpuTimes: 2 },
      { bench: 'capacity-request', subject: 'multi-master', cpuTimes: 3 },
    ],
  },
})

test('each load has the share of a core that it reached with a dead peer', () => {
  expect(loadFiguresOf(loadsWith(0.1, 0.2, 0.3, 0.4))).toEqual({
    pipelineShare: 0.1,
    singleShare: 0.2,
    bucketPipelineShare: 0.3,
    bucketSingleShare: 0.4,
    httpSingleTimes: 2,
    bucketHttpSingleTimes: 3,
  })
})

test('the figures of each load are written beside those of one node of ten', () => {
  expect(withSizeFigures(source, { capacity: { lines }, ...loadsWith(0.1, 0.2, 0.3, 0.5) })).toContain(
    'singleShare: 0.2,',
  )
})

test('the costs beyond memory are those of the LSM store, and only from a whole run', () => {
  const rows = ['1-uniform', '2-uniform', '2-zipf', '4-uniform', '4-zipf'].flatMap((trial, i) =>
    ['classic-level', 'caskade-lsm'].map((subject, j) => ({
      bench: `memory-1/${trial}`,
      subject,
      cpuUsPerOp: 10 * i * j,
      readKib: i * j,
    })),
  )
  const written = withSizeFigures(source, { memory: { lines: rows } })
  expect(written.match(/(half|quarter)\w+: [\d.]+/g)!.join(', ')).toBe(
    'halfUniformUs: 10, halfUniformKib: 1, halfZipfUs: 20, halfZipfKib: 2, ' +
      'quarterUniformUs: 30, quarterUniformKib: 3, quarterZipfUs: 40, quarterZipfKib: 4',
  )
  rows.at(-1)!.cpuUsPerOp = 15
  expect(withSizeFigures(source, { memory: { lines: rows } })).toContain('halfZipfUs: 15,')
  expect(withSizeFigures(source, { memory: { lines: rows.slice(0, -1) } })).toBe(source)
})

test('a run in which a load passed no trial changes nothing', () => {
  expect(withSizeFigures(source, loadsWith(0.1, 0, 0.3, 0.4))).toBe(source)
})
