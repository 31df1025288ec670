import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { caskadePath, nodeFlags } from '@caskade/server/processes'
import { type MeasuredServer, startCaskade, startRedis } from '../redis/measured-server.js'
import { option, rounded, startBench, temporaryDirectory } from '../runner/index.js'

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

const { options, report, progress, save } = startBench('files', {
  records: option.count(1_000_000, 'of the larger files', 10),
  only: option.oneOf([...Object.keys(kinds), 'rdb'], 'one kind of file'),
  store: option.text('lsm', 'or bitcask'),
})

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

interface Stats {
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
async function measure(bench: string, node: MeasuredServer, records: number, words: string[]): Promise<Stats> {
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
async function measureRedis(directory: string, records: number): Promise<Stats> {
  const start = () => startRedis(['--dir', directory, '--dbfilename', 'file', '--appendonly', 'no'])
  const writer = await start()
  const fill =
    "for i = 1, ARGV[1] do local hex = redis.sha1hex(i) redis.call('set', 'user:' .. i, hex .. redis.sha1hex(hex) .. hex:reverse():sub(21)) end"
  for (const words of [['EVAL', fill, '0', `${records}`], ['SAVE']])
    execFileSync('redis-cli', ['-p', `${writer.port}`, ...words])
  await writer[Symbol.asyncDispose]()
  await using redis = await start()
  const [seconds, cpuSeconds, peakRssBytes] = [redis.readyAfterUs / 1e6, redis.cpuUs() / 1e6, redis.rssBytes()]
  const fileBytes = statSync(join(directory, 'file')).size
  return { bench: 'start of redis-server', records, fileBytes, seconds, cpuSeconds, nodeCpuSeconds: 0, peakRssBytes }
}

for (const name of options.only === undefined ? Object.keys(kinds) : [options.only])
  for (const records of [Math.round(options.records / 10), options.records]) {
    progress(`${name}, ${records} records`)
    using directory = temporaryDirectory()
    await using node = await startCaskade([`--store=${options.store}`])
    const [file, url] = [join(directory.path, 'file'), `--url=${node.url}`]
    if (name === 'rdb') report(await measureRedis(directory.path, records))
    else writeFile(file, kinds[name]!, records)
    report(await measure(`import ${name}`, node, records, ['import', file, url, ...(kinds[name]?.flags ?? [])]))
    for (const format of name === 'ndjson' ? ['ndjson', 'json', 'csv'] : [])
      report(await measure(`export ${format}`, node, records, ['export', file, url, '--format', format]))
  }
save({ store: options.store }, options.only === 'rdb' && 'rdb')
