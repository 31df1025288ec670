// The figures in the docs, from bench/results. Each stands between `<!-- result NAME -->` or `<!-- details NAME -->`
// and `<!-- end -->`.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tableReadsHeading } from '../runner/table-reads.js'
import { describeRun, type Results, type Row, readResults, root } from './results.js'
import { sizeFiguresPath, withSizeFigures } from './size-figures.js'
import { details, rates, type Table, tables } from './tables.js'

export const pagePaths: string[] = [
  'bench/benchmarks.md',
  'README.md',
  'bench/README.md',
  'docs/internals/design.md',
].map((path) => join(root, path))

const digits = (figure: number): string => figure.toLocaleString('en-US', { maximumSignificantDigits: 3 })
const ratioText = (ratio: number): string => (ratio < 10 ? ratio.toPrecision(2) : ratio.toFixed(0))

/** The name of a field tells its unit. */
function cellOf(field: string, value: unknown): string {
  if (typeof value !== 'number') return String(value).replace(/-p(\d+)(.*)/, '$2, pipeline $1')
  if (/^(ratio|cpuRatio|1\/)/.test(field)) return `**${ratioText(value)}**`
  if (field === 'spreadPercent') return `${value} %`
  if (field.includes('Us')) return value < 1000 ? `${digits(value)} µs` : `${digits(value / 1000)} ms`
  if (field.includes('Bytes')) return value < 1e5 ? `${Math.round(value)} bytes` : `${digits(value / 2 ** 20)} MiB`
  return digits(value) + (field.includes('Ms') ? ' ms' : field.includes('Seconds') ? ' s' : '')
}

function fieldOf(row: Row, field: string): unknown {
  const [outer, inner] = field.replace('1/', '').split('.')
  const value = inner === undefined ? row[outer!] : (row[outer!] as Row | undefined)?.[inner]
  return field.startsWith('1/') && typeof value === 'number' ? 1 / value : value
}

const markdownOf = ([head, ...rows]: string[][]): string =>
  [head!, head!.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')

/** The headings and the rows, or nothing if no line has all fields. */
function tableOf({ only = /./, ...columns }: Table, lines: Row[], name: string): string[][][] {
  const find = (bench: unknown, subject: unknown) => lines.find((row) => row.bench === bench && row.subject === subject)
  const short = (bench: unknown) => String(bench).replace(new RegExp(`^${name.split('-')[0]}-`), '')
  const rows = lines
    // `against` is another checkout of Caskade.
    .filter(({ bench, subject }) => subject !== 'against' && only.test(`${bench} ${subject}`))
    .map((row) => ({
      ...row,
      bench: short(row.bench),
      own: find(row.bench, row.subject),
      peer: find(row.bench, row.bestPeer),
    }))
    .filter((row) => Object.keys(columns).every((field) => fieldOf(row, field) !== undefined))
  if (rows.length === 0) return []
  const shown = Object.entries(columns)
  const ratioAt = shown.findIndex(([field]) => /^(ratio|cpuRatio|cpuTimes)$/.test(field))
  if (ratioAt >= 0 && rows.some((row) => 'spreadPercent' in row))
    shown.splice(ratioAt + 1, 0, ['spreadPercent', 'spread'])
  const cells = rows.map((row) => shown.map(([field]) => cellOf(field, fieldOf(row, field) ?? '')))
  return [[shown.map(([, heading]) => String(heading)), ...cells]]
}

/** Tables with the same headings become one, so its rows can differ in their units. */
function joined(found: string[][][]): string[] {
  const byHead = new Map<string, string[][]>()
  for (const [head, ...rows] of found) byHead.set(head!.join(), [...(byHead.get(head!.join()) ?? [head!]), ...rows])
  return Array.from(byHead.values(), markdownOf)
}

/** A result belongs to the longest name in `tables` that its own name begins with. */
const benchmarkOf = (file: string): string | undefined =>
  Object.keys(tables)
    .filter((name) => `${file}-`.startsWith(`${name}-`))
    .sort()
    .at(-1)

/** The saved results of a benchmark and of its variants, each with the name of its file. */
export const resultsOf = (name: string, results: Results): [string, Results[string]][] =>
  Object.entries(results).filter(([file]) => benchmarkOf(file) === name)

function figuresOf(name: string, list: Table[], results: Results): string {
  const parts = resultsOf(name, results)
    .sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
    .flatMap(([, result]) => {
      const command = result.command.replace(/ --(save|json|against [\da-f]{8})\b/g, '').replace(/ --$/, '')
      const found = list.flatMap((table) => tableOf(table, result.lines, name))
      // A run without peers may fill no table, or only the one that says where its reads came from.
      const hasFigures = found.some(([head]) => !head!.includes(tableReadsHeading))
      return [
        `\`${command}\` (${describeRun(result)}):`,
        ...joined(hasFigures ? found : [...tableOf(rates, result.lines, name), ...found]),
      ]
    })
  return parts.join('\n\n') || `Run \`npm run -s bench -- ${name}\`.`
}

const speedText = (row: Row): string => `${ratioText((row.cpuRatio ?? row.ratio) as number)} ×`
const rateText = ({ opsPerSec, p99Us }: Row): string => `${cellOf('', opsPerSec)} ops/s, p99 ${cellOf('Us', p99Us)}`

/** Each shows the row whose "BENCH SUBJECT PEER" matches. PEER in its text stands for that peer. */
const headlines: [result: string, row: RegExp, figure: (row: Row) => string, text: string][] = [
  ['redis', /^redis-set-p16 caskade $/, rateText, 'one server: `SET` of strings, from 50 clients in pipelines of 16'],
  ['redis', /^redis-get-p16 caskade redis$/, speedText, 'the speed of Redis, for `GET` under the same load'],
  [
    'http',
    /^one-http caskade webdis$/,
    speedText,
    'the speed of webdis in front of Redis, for single HTTP requests to one server, by CPU time',
  ],
  [
    'http',
    /^one-http caskade one-redis$/,
    speedText,
    "the speed of that server's single Redis commands, for those HTTP requests, by CPU time",
  ],
  [
    'peers',
    /^put caskade-lsm \w/,
    speedText,
    'the speed of PEER, the fastest peer, for random puts in the embedded engine',
  ],
  ['jobs', /caskade $/, speedText, 'the speed of Redis, for BullMQ jobs: Caskade is slower'],
  [
    'cluster',
    /^cluster-strong-p16 caskade redis-cluster$/,
    speedText,
    'the speed of Redis Cluster with `WAIT 1`, for strong keys on three nodes, by CPU time: Caskade is slower',
  ],
  [
    'cluster-buckets',
    /^cluster-multi-master-p16 caskade cluster-strong-p16$/,
    speedText,
    'the speed of those strong keys, for multi-master ones under the same load, by CPU time',
  ],
]

function headlinesOf(results: Results): string {
  const rows = headlines.flatMap(([name, pattern, figure, text]) => {
    const row = results[name]?.lines.find(({ bench, subject, bestPeer = '' }) =>
      pattern.test(`${bench} ${subject} ${bestPeer}`),
    )
    return row === undefined ? [] : [[`**${figure(row)}**`, text.replace('PEER', String(row.bestPeer))]]
  })
  return markdownOf([['figure', '[benchmark](bench/benchmarks.md)'], ...rows])
}

/** Libraries that the hot path does not use: why each is slower, and figures in which `{BENCH}` is its time divided by Caskade's. */
const libraries: Record<string, [reason: string, figures: string]> = {
  'crc-32': ['needs a new buffer view for each call', '{crc 140 bytes} for a log frame of 140 bytes'],
  'bloom-filters': [
    'hashes each key itself, whereas a read hashes once for all tables',
    '{bloom absent, with hashing} for an absent key',
  ],
  'lz4-napi': [
    'allocates a buffer in each native call',
    '{decompress a value of 100 bytes} to decompress 100 bytes, {decompress a value of 1000 bytes} for 1 KB and ' +
      '{decompress a value of 16000 bytes} for 16 KB',
  ],
}

function librariesOf({ micro }: Results): string {
  const lines = Object.entries(libraries).map(([library, [reason, figures]]) => {
    const filled = figures.replace(/\{(.+?)\}/g, (_, name) => {
      const row = micro?.lines.find(({ bench, bestPeer }) => bench === name && bestPeer === library)
      return row === undefined ? 'not measured' : `**${speedText(row)}**`
    })
    return `- \`${library}\` ${reason}${micro === undefined ? '' : `, and takes ${filled}`}.`
  })
  return lines.join('\n')
}

/** Blocks that select figures from results instead of showing a whole one. */
const selections: Record<string, (results: Results) => string> = { headlines: headlinesOf, libraries: librariesOf }

const unsavedHeading = '## Benchmarks without a saved result\n'

/** The rows of the table below `unsavedHeading`. These benchmarks have no result block. */
export function unsavedBenchmarks(page: string): { row: string; name: string; method: string }[] {
  const section = page.split(unsavedHeading)[1]?.split(/^#/m)[0] ?? ''
  const rows = section.matchAll(/^\| `(\S+)` \| (.+) \|\n/gm)
  return Array.from(rows, ([row, name, purpose]) => ({ row, name: name!, method: `${purpose}.` }))
}

/** Moves each benchmark that has gained a result from that table into a section with a result block. */
function withSections(page: string, results: Results): string {
  for (const { row, name, method } of unsavedBenchmarks(page)) {
    if (resultsOf(name, results).length === 0) continue
    const section = `## \`${name}\`\n\n${method}\n\n<!-- result ${name} --><!-- end -->\n\n`
    page = page.replace(row, '').replace(unsavedHeading, () => section + unsavedHeading)
  }
  return page
}

export const withFigures = (page: string, results: Results): string =>
  withSections(page, results).replace(
    /(<!-- (result|details) (\S+) -->).*?(<!-- end -->)/gs,
    (_, start, kind, name, end) => {
      const list = (kind === 'result' ? tables : details)[name]!
      return [start, selections[name]?.(results) ?? figuresOf(name, list, results), end].join('\n\n')
    },
  )

export function writePages(): void {
  for (const path of pagePaths) writeFileSync(path, withFigures(readFileSync(path, 'utf8'), readResults()))
  writeFileSync(sizeFiguresPath, withSizeFigures(readFileSync(sizeFiguresPath, 'utf8'), readResults()))
}

const readPages = (): string => pagePaths.map((path) => readFileSync(path, 'utf8')).join('\n')

/** The text between the heading of a benchmark and its figures or, if it has no saved result, its table row's text. */
export function methodOf(name: string, pages: string = readPages()): string {
  const unsaved = unsavedBenchmarks(pages).find((benchmark) => benchmark.name === name)
  const [before] = pages.split(`<!-- result ${name} -->`)
  const method = unsaved?.method ?? before!.split(/^#.*$/m).at(-1)!
  return method.replace(/\[(.+?)\]\(.+?\)/g, '$1').trim()
}
