import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { readResults } from './results.js'
import { sizeFiguresPath, withSizeFigures } from './size-figures.js'

const source = readFileSync(sizeFiguresPath, 'utf8')

test('`caskade size` has the figures of the results: `npm run -s bench -- docs` writes them', () => {
  expect(source).toBe(withSizeFigures(source, readResults()))
})

test('each of its figures follows from a large node or from ten nodes', () => {
  const loads = [1, 16, 64].map((pipeline) => ({ bench: `scale-all-keys-p${pipeline}`, mainUsPerOp: 6400 / pipeline }))
  const few = { bench: 'steady-few-keys', keys: 10, mainUsPerOp: 2 }
  const written = withSizeFigures(source, {
    'scale-10': { lines: [{ bench: 'scale-fill', n: 1000 }, ...loads] },
    steady: { lines: [few, { bench: 'steady-mix', keys: 1000, mainUsPerOp: 42, threadsUsPerRecord: 77 }] },
  })
  expect(written.match(/\w+: [\d.]+/g)!.join(', ')).toBe(
    'pipeline1Us: 6400, pipeline16Us: 400, pipeline64Us: 100, nodeRecords: 300, tenfoldUs: 20, recordUs: 77',
  )
})
