import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { WriteListBuilder } from '@caskade/cluster'
import { hybridTimeOf, openStore } from '@caskade/engine'
import { freePort } from '@caskade/loadgen/testing'
import { caskadePath, MeasuredServer, nodeFlags } from '../redis/measured-server.js'
import { saveResults } from '../results-writer.js'
import { SteadyLoad } from './steady-load.js'

const usage = `npm run -s bench:grow -- [options]

Fills a directory through the library, starts a node on it, and changes the number of nodes with "caskade node" while
clients read and write (70:30). Prints a line of JSON for each step: the bytes moved against the least possible, and the
latency before and meanwhile. If at most 3 nodes are left, each has all keys, and must have the same digest as the first one had.

  --keys N       with values of 100 bytes, default 1000000
  --sizes N,…    numbers of nodes, default 3,5,10,3
  --rate N       operations per second, default 1000. 0: 32 clients, each of which waits for its reply
  --move RATE    move-bytes-per-second of the nodes
  --save         writes bench/results/grow-KEYS.json
`

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    sizes: { type: 'string', default: '3,5,10,3' },
    rate: { type: 'string', default: '1000' },
    move: { type: 'string' },
    save: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const [keys, rate, sizes] = [Number(values.keys), Number(values.rate), values.sizes.split(',').map(Number)]
if (values.help || ![keys, rate + 1, ...sizes].every((each) => each >= 1)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const quietMs = 10_000
const beforeMs = 30_000
const root = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
process.once('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
const directoryOf = (node: number) => join(root, String(node))
const keyOf = (i: number) => `key:${String(i).padStart(10, '0')}`
const textOf = (i: number) => Math.sin(i).toString(36).repeat(100).slice(0, 100)

async function fill(): Promise<void> {
  await using store = await openStore(directoryOf(1))
  for (let i = 0; i < keys; i++) await store.put(Buffer.from(keyOf(i)), Buffer.from(textOf(i)))
}

async function digestOf(node: number): Promise<string> {
  await using store = await openStore(directoryOf(node))
  const hash = createHash('sha256')
  for (const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd } of store.borrowRange({}))
    hash.update(keyBytes.subarray(keyStart, keyEnd)).update(bytes.subarray(valueStart, valueEnd))
  return hash.digest('hex')
}

/** A write stores the value that the key has anyway, so that the digest stays the same. */
function nextCommand(): string[] {
  const i = Math.floor(Math.random() * keys)
  return Math.random() < 0.7 ? ['GET', keyOf(i)] : ['SET', keyOf(i), textOf(i)]
}

/** If nodes only got what their share grows by, and each record once: with its key, its value and its version. */
function leastBytes(from: number, to: number): number {
  const [key, value, list] = [Buffer.from(keyOf(0)), Buffer.from(textOf(0)), new WriteListBuilder()]
  list.put(key, 0, key.length, value, 0, value.length, 0, 0, hybridTimeOf(Date.now()))
  const share = (nodes: number) => Math.min(1, 3 / nodes)
  return keys * list.length * (to > from ? (to - from) * share(to) : to * (share(to) - share(from)))
}

let started = 0
async function startNode() {
  const [number, resp, http] = [++started, await freePort(), await freePort()]
  const flags = [
    `--data-dir=${directoryOf(number)}`,
    `--machine=m${number}`,
    `--resp-port=${resp}`,
    `--http-port=${http}`,
    '--peer-port=0',
  ]
  if (values.move !== undefined) flags.push(`--move-bytes-per-second=${values.move}`)
  const server = await MeasuredServer.start(resp, process.execPath, [...nodeFlags, caskadePath, 'server', ...flags])
  return { number, server, url: `http://127.0.0.1:${http}` }
}

async function change(command: string, ...names: (string | number)[]): Promise<void> {
  const args = [caskadePath, 'node', command, ...names.map(String), '--wait', `--url=${nodes[0]!.url}`]
  const [code] = await once(spawn(process.execPath, args, { stdio: ['ignore', process.stderr, 'inherit'] }), 'exit')
  if (code !== 0) throw new Error(`caskade node ${command} has failed`)
}

const ask = async <Answer>(path: string) =>
  (await (await fetch(`${nodes[0]!.url}/api/v1/cluster/${path}`)).json()) as Answer
const sentBytes = async () => (await ask<{ sentBytes: number }>('moves')).sentBytes

/** After a change, the leaders are still evened out. That must not count as the time before the next one. */
async function untilQuiet(): Promise<void> {
  for (let before = -1; ; await delay(quietMs)) {
    const { epoch } = await ask<{ epoch: number }>('slots')
    if (epoch === before) return
    before = epoch
  }
}

async function resize(size: number, load: SteadyLoad) {
  const from = nodes.length
  while (nodes.length < size) nodes.push(await startNode())
  const leaving = nodes.splice(size).map(({ number }) => number)
  const sentBefore = await sentBytes()
  await untilQuiet()
  load.take()
  await delay(beforeMs)
  const before = load.take()
  const startedAtMs = performance.now()
  await (size > from ? change('add', ...nodes.slice(from).map(({ url }) => url)) : change('drain', ...leaving))
  const [during, seconds] = [load.take(), Math.round((performance.now() - startedAtMs) / 1000)]
  const movedBytes = (await sentBytes()) - sentBefore
  if (size < from) await change('remove', ...leaving)
  const timesLeast = Number((movedBytes / leastBytes(from, size)).toFixed(3))
  return { bench: `grow-${from}-to-${size}`, seconds, movedBytes, timesLeast, before, during }
}

const lines: object[] = []
const print = (line: object) => lines.push(line) && console.log(JSON.stringify(line))

await fill()
const digest = await digestOf(1)
const nodes = [await startNode()]
{
  using load = await SteadyLoad.start(nodes[0]!.server.port, rate, nextCommand)
  for (const size of sizes) print(await resize(size, load))
}
await Promise.all(nodes.map(({ server }) => server.stop('SIGKILL')))
const differing: number[] = []
if (nodes.length <= 3) {
  for (const { number } of nodes) if ((await digestOf(number)) !== digest) differing.push(number)
  print({ bench: 'grow-digest', keys, digest, nodes: nodes.length, differing })
}
const command = `npm run -s bench:grow -- ${process.argv.slice(2).join(' ')}`
if (values.save)
  saveResults(`grow-${keys}${rate === 0 ? '-full-load' : ''}`, { command, settings: { keys, rate, sizes }, lines })
process.exit(differing.length === 0 ? 0 : 1)
