import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { methodOf, pagePaths, resultsOf, unsavedBenchmarks, withFigures } from './pages.js'
import { describeRun, type Row, readResults, root } from './results.js'
import { rates, tables } from './tables.js'

const results = readResults()
const [manual, readme, diagnostics, design] = pagePaths.map((path) => readFileSync(path, 'utf8')) as [
  string,
  string,
  string,
  string,
]
const page = manual + diagnostics

test('the docs have the figures of the results: `npm run -s bench -- docs` writes them', () => {
  for (const text of [page, readme, design]) expect(text).toBe(withFigures(text, results))
  expect(readme.match(/^\| \*\*\d/gm)).toHaveLength(8)
  expect(readme.match(/\*\*0\.\d+ ×.*slower/g)).toHaveLength(2)
})

test('the main results come from one commit and one machine, except in its last section', () => {
  const [current, older] = manual.split('\n## Older results\n')
  const names = Array.from(current!.matchAll(/<!-- result (\S+) -->/g), ([, name]) => name!)
  const runs = names.flatMap((name) => resultsOf(name, results)).map(([, result]) => describeRun(result))
  expect([...new Set(runs)]).toEqual([describeRun(results.redis!)])
  expect(readme).toContain(`two ${results.redis!.machine.cpu} cores`)
  expect(older!.match(/<!-- result \S+/g)).toEqual(['<!-- result billion'])
})

test('the pages have no section without a result, and no comparison with another checkout', () => {
  expect(page).not.toMatch(/^Run `npm/m)
  expect(page).not.toContain('| against |')
})

test.each(Object.keys(results))('the page shows the result %s', (name) => {
  expect(withFigures(page, { ...results, [name]: { ...results[name]!, lines: [] } })).not.toBe(page)
})

test('each benchmark has a method and tables', () => {
  const folders = readdirSync(join(root, 'bench')).filter((name) => !name.includes('.'))
  const files = [...folders, 'peers/src'].flatMap((folder) => readdirSync(join(root, 'bench', folder)))
  const names = files.flatMap((file) => /([\w-]+)(?<!-process|docs)-main\.ts$/.exec(file)?.[1] ?? [])
  const marked = Array.from(page.matchAll(/<!-- result (\S+) -->/g), ([, name]) => name!)
  const described = [...marked, ...unsavedBenchmarks(page).map(({ name }) => name)].sort()
  expect(described).toEqual(
    [
      ...names,
      'bucket-indexes-large',
      'bulk-large',
      'capacity-loads',
      'cluster-buckets',
      'cluster-conditions',
      'cluster-counters',
      'cluster-replicas',
      'redis-collections',
    ].sort(),
  )
  expect(described).toEqual(Object.keys(tables).sort())
  for (const name of described) expect(methodOf(name), name).toMatch(/^[^<|]{40,}$/)
})

test('the first result of a benchmark moves it from the table into a section, with the same method', () => {
  for (const { name, row, method } of unsavedBenchmarks(page)) {
    const text = methodOf(name)
    expect(text).toBe(method.replace(/\[|\]\(.+?\)/g, ''))
    const lines = [{ bench: 'first', subject: 'caskade', opsPerSec: 1234 }]
    const saved = { ...results, [name]: { ...results.redis!, lines } }
    const written = withFigures(page, saved)
    expect(written).not.toContain(row)
    expect(written.split(`<!-- result ${name} -->`)[1]!.split('<!-- end -->')[0]).toMatch(
      /\| first \| (caskade \| )?1,230 \|/,
    )
    expect(methodOf(name, written)).toBe(text)
    expect(withFigures(written, saved)).toBe(written)
  }
})

test('each column has a heading', () => {
  for (const [name, list] of Object.entries({ ...tables, rates: [rates] }))
    for (const table of list) expect(Object.values(table), name).not.toContain('')
})

test('ratios of costs are inverted, and headlines follow their rows', () => {
  const shown = (text: string, name: string, ...lines: Row[]) =>
    withFigures(text, { [name]: { ...results.redis!, lines } })
  const tls = { subject: 'port', pipeline: 1, plainUs: 500, tlsUs: 2000, ratio: 4 }
  expect(shown(page, 'tls', tls)).toContain('| port | 1 | 500 µs | 2 ms | **0.25** |')
  const jobs = { subject: 'caskade', jobsPerSecond: 5, cpuUs: 7, ratio: 0.5, spreadPercent: 8 }
  expect(shown(page, 'jobs', jobs)).toContain(
    '| ratio | spread |\n| --- | --- | --- | --- | --- |\n| caskade | 5 | 7 µs | **0.50** | 8 % |',
  )
  const crc = { bench: 'crc 140 bytes', bestPeer: 'crc-32', ratio: 2 }
  expect(shown(design, 'micro', crc)).toContain('for each call, and takes **2.0 ×** for a log frame')
  const rows = ['redis', 'caskade'].map((subject, i) => ({
    bench: 'redis-set-p16',
    subject,
    opsPerSec: 1234 * i,
    p99Us: 2500,
  }))
  expect(shown(readme, 'redis', ...rows)).toContain('| **1,230 ops/s, p99 2.5 ms** | one server')
})
