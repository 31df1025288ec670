import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, rmSync, statSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { caskadePath, MeasuredServer, nodeFlags } from '../redis/measured-server.js'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'

const usage = `npm run -s bench:files -- [options]

Imports a file of each format into a new node, and exports the records in each format: first a tenth of them, then all.
Shows how time, processor time and the command's peak memory grow. Linux only.

  --records N   default 1000000
  --only NAME   only this file, such as csv. rdb is a file of redis-server, and is measured only so, beside that server's start
  --store NAME  lsm (default) or bitcask
  --json        one JSON object per line instead of a table
  --save        writes bench/results/files.json, or files-rdb.json
`

const [flag, word] = [{ type: 'boolean' }, { type: 'string' }] as const
const { values } = parseArgs({
  options: { records: word, only: word, store: word, json: flag, save: flag, help: flag },
})

interface FileKind {
  flags?: string[]
  encoding?: BufferEncoding
  start?: string
  row(id: string, i: number): string
  end?: string
}

const documentOf = (id: string, i: number) => ({ id, name: `Name ${i}`, age: i % 90, city: 'Zürich, Altstadt' })
const recordOf = (id: string, i: number) => JSON.stringify({ key: id, value: documentOf(id, i) })
const byId = ['--key', 'id']

const kinds: Record<string, FileKind> = {
  ndjson: { row: (id, i) => `${recordOf(id, i)}\n` },
  json: { start: '[', row: (id, i) => `${i === 0 ? '' : ','}${recordOf(id, i)}`, end: ']' },
  documents: { flags: byId, row: (id, i) => `${JSON.stringify(documentOf(id, i))}\n` },
  csv: {
    flags: byId,
    start: 'id,name,age,city\n',
    row: (id, i) => `${id},Name ${i},${i % 90},"Zürich, Altstadt"\n`,
  },
  'csv-utf16': {
    encoding: 'utf16le',
    start: '\ufeffkey;value\r\n',
    row: (id, i) => `${id};Name ${i} in Zürich, Altstadt\r\n`,
  },
  dynamodb: {
    flags: byId,
    row: (id, i) =>
      `{"Item":{"id":{"S":"${id}"},"name":{"S":"Name ${i}"},"age":{"N":"${i % 90}"},"city":{"S":"Zürich, Altstadt"}}}\n`,
  },
}

function writeFile(path: string, { encoding, start = '', row, end = '' }: FileKind, records: number): void {
  const file = openSync(path, 'w')
  let rows = start
  for (let i = 0; i < records; i++) {
    // Not in key order.
    rows += row(`user:${Math.imul(i, 0x9e3779b1) >>> 0}`, i)
    if (rows.length < 1 << 20) continue
    writeSync(file, Buffer.from(rows, encoding))
    rows = ''
  }
  writeSync(file, Buffer.from(rows + end, encoding))
  closeSync(file)
}

interface Figures {
  bench: string
  records: number
  fileBytes: number
  seconds: number
  cpuSeconds: number
  nodeCpuSeconds: number
  peakRssBytes: number
}

const reportUsage = `data:text/javascript,import { writeSync } from 'node:fs';
  process.on('exit', () => writeSync(3, JSON.stringify(process.resourceUsage())))`

/** `words`: the command, its file, and flags. */
async function measure(bench: string, node: MeasuredServer, records: number, words: string[]): Promise<Figures> {
  const [startedAt, nodeCpuUs] = [performance.now(), node.cpuUs()]
  const args = [...nodeFlags, '--import', reportUsage, caskadePath, ...words, '-o', 'json', '--no-progress']
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit', 'pipe'] })
  const [out, used, [code]] = await Promise.all([
    text(child.stdout!),
    text(child.stdio[3] as Readable),
    once(child, 'close'),
  ])
  if (code !== 0 || (JSON.parse(out).records ?? JSON.parse(out).keys) !== records)
    throw new Error(`${bench} has ended with ${code}: ${out}`)
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(used) as NodeJS.ResourceUsage
  const rounded = (seconds: number) => Number(seconds.toFixed(2))
  return {
    bench,
    records,
    fileBytes: statSync(words[1]!).size,
    seconds: rounded((performance.now() - startedAt) / 1000),
    cpuSeconds: rounded((userCPUTime + systemCPUTime) / 1e6),
    nodeCpuSeconds: rounded((node.cpuUs() - nodeCpuUs) / 1e6),
    peakRssBytes: maxRSS * 1024,
  }
}

/** Has redis-server save strings of 100 bytes, and measures its start with them. */
async function measureRedis(directory: string, records: number): Promise<Figures> {
  const port = await freePort()
  const flags = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', directory, '--dbfilename', 'file', '--save', '']
  const start = () => MeasuredServer.start(port, 'redis-server', flags)
  const writer = await start()
  const fill =
    "for i = 1, ARGV[1] do local hex = redis.sha1hex(i) redis.call('set', 'user:' .. i, hex .. redis.sha1hex(hex) .. hex:reverse():sub(21)) end"
  for (const words of [['EVAL', fill, '0', `${records}`], ['SAVE']])
    execFileSync('redis-cli', ['-p', `${port}`, ...words])
  await writer.stop('SIGKILL')
  const redis = await start()
  const [seconds, cpuSeconds, peakRssBytes] = [redis.readyAfterUs / 1e6, redis.cpuUs() / 1e6, redis.rssBytes()]
  await redis.stop('SIGKILL')
  const fileBytes = statSync(join(directory, 'file')).size
  return { bench: 'start of redis-server', records, fileBytes, seconds, cpuSeconds, nodeCpuSeconds: 0, peakRssBytes }
}

async function measureKind(name: string, records: number): Promise<Figures[]> {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-bench-files-'))
  const file = join(directory, 'file')
  const [respPort, httpPort] = [await freePort(), await freePort()]
  const settings = {
    'data-dir': join(directory, 'data'),
    store: values.store ?? 'lsm',
    'resp-port': respPort,
    'peer-port': 0,
  }
  const url = `--http-port=${httpPort}`
  const flags = Object.entries(settings).map(([setting, value]) => `--${setting}=${value}`)
  const isReady = () =>
    fetch(`http://127.0.0.1:${httpPort}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    )
  const node = await MeasuredServer.start(
    respPort,
    process.execPath,
    [...nodeFlags, caskadePath, ...flags, url],
    isReady,
  )
  try {
    const figures = name === 'rdb' ? [await measureRedis(directory, records)] : []
    if (name !== 'rdb') writeFile(file, kinds[name]!, records)
    figures.push(await measure(`import ${name}`, node, records, ['import', file, url, ...(kinds[name]?.flags ?? [])]))
    for (const format of name === 'ndjson' ? ['ndjson', 'json', 'csv'] : [])
      figures.push(await measure(`export ${format}`, node, records, ['export', file, url, '--format', format]))
    return figures
  } finally {
    await node.stop('SIGKILL')
    rmSync(directory, { recursive: true, force: true })
  }
}

function tableOf(lines: readonly Figures[], records: number): string {
  const rows = lines
    .filter((line) => line.records === records)
    .map((large) => {
      const small = lines.find(({ bench }) => bench === large.bench)!
      const both = (name: Exclude<keyof Figures, 'bench'>, unit = 1) =>
        `${(small[name] / unit).toFixed(1)} → ${(large[name] / unit).toFixed(1)} (${(large[name] / small[name]).toFixed(1)} ×)`
      return [large.bench, both('seconds'), both('cpuSeconds'), both('nodeCpuSeconds'), both('peakRssBytes', 2 ** 20)]
    })
  const title = `${Math.round(records / 10)} → ${records} records`
  return textTable([[title, 'seconds', 'CPU of the command', 'CPU of the node', 'MiB of the command'], ...rows])
}

if (values.help) process.stdout.write(usage)
else {
  const records = Number(values.records ?? 1_000_000)
  if (!Number.isInteger(records) || records < 10) throw new Error('--records is a whole number from 10')
  if (values.only !== undefined && values.only !== 'rdb' && !(values.only in kinds))
    throw new Error(`--only is one of ${Object.keys(kinds)},rdb`)
  const lines: Figures[] = []
  for (const name of values.only === undefined ? Object.keys(kinds) : [values.only])
    for (const count of [Math.round(records / 10), records])
      for (const figures of await measureKind(name, count)) {
        lines.push(figures)
        if (values.json) console.log(JSON.stringify(figures))
      }
  if (!values.json) console.log(tableOf(lines, records))
  const command = `npm run -s bench:files -- ${process.argv.slice(2).join(' ')}`
  if (values.save)
    saveResults(values.only === 'rdb' ? 'files-rdb' : 'files', {
      command,
      settings: { store: values.store ?? 'lsm' },
      lines,
    })
}
