import { readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import benny from 'benny'
import { root } from '../report/results.js'
import { mean, option, rounded, startBench, sum } from '../runner/index.js'

const { options, report, save } = startBench('micro', { only: option.text('', 'cases whose name contains it') })

/** Benchmark cases by name. Each case prepares its data and returns the function that is measured. */
type Cases = Record<string, () => (() => unknown) | Promise<() => unknown>>

/** What a bench file exports. */
interface BenchFile {
  cases?: Cases
  /** By library: its versions of the cases with the same names. */
  peers?: Record<string, Cases>
  /** Operations that a case cannot time alone. Each returns several results, in microseconds for an operation. */
  costs?: Record<string, () => Promise<number[]>>
}

/** The compiled bench files of all packages. They are not published, so packages do not export them. */
function benchFiles(): string[] {
  return ['packages', 'apps']
    .flatMap((parent) => readdirSync(join(root, parent)).map((name) => join(root, parent, name, 'dist')))
    .flatMap((directory) => readdirSync(directory, { recursive: true }).map((path) => join(directory, String(path))))
    .filter((path) => path.endsWith('.bench.js'))
    .toSorted((a, b) => basename(a).localeCompare(basename(b)))
}

/** `margin`: half the 95 % confidence interval, in percent. */
function lineOf(bench: string, us: readonly number[]): object {
  const variance = sum(us.map((each) => (each - mean(us)) ** 2)) / (us.length - 1)
  const margin = (196 * Math.sqrt(variance / us.length)) / mean(us)
  return { bench, subject: 'caskade', opsPerSec: Math.round(1e6 / mean(us)), margin: rounded(margin, 1) }
}

// benny logs to the standard output, which is for results here.
const print = console.log
console.log = console.error

const lines: object[] = []
for (const path of benchFiles()) {
  const { cases = {}, peers = {}, costs = {} } = (await import(pathToFileURL(path).href)) as BenchFile
  for (const [name, measure] of Object.entries(costs))
    if (name.includes(options.only)) lines.push(lineOf(name, await measure()))
  const chosen = Object.entries({ caskade: cases, ...peers })
    .flatMap(([subject, own]) => Object.entries(own).map(([bench, prepare]) => ({ bench, subject, prepare })))
    .filter(({ bench }) => bench.includes(options.only))
  if (chosen.length === 0) continue
  const added = chosen.map(({ bench, subject, prepare }) => benny.add(`${bench}, ${subject}`, prepare))
  const { results } = await benny.suite(basename(path), ...added)
  const rows = chosen.map(({ bench, subject }) => {
    const { ops, margin } = results.find(({ name }) => name === `${bench}, ${subject}`)!
    return { bench, subject, opsPerSec: ops, margin: rounded(margin, 1) }
  })
  lines.push(...rows)
  for (const peer of rows.filter(({ subject }) => subject !== 'caskade')) {
    const { bench, subject, opsPerSec } = rows.find(({ bench }) => bench === peer.bench)!
    lines.push({ bench, subject, bestPeer: peer.subject, ratio: rounded(opsPerSec / peer.opsPerSec, 2) })
  }
}

console.log = print
report(...lines)
save({ harness: 'benny 3' })
