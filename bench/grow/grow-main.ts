import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { WriteListBuilder } from '@caskade/cluster/internal'
import { hybridTimeOf, openStore } from '@caskade/engine'
import { caskadePath } from '@caskade/server/processes'
import { startCaskade } from '../redis/measured-server.js'
import { option, startBench, temporaryDirectory } from '../runner/index.js'
import { SteadyLoad } from './steady-load.js'

const { options, report, save } = startBench('grow', {
  keys: option.count(1_000_000, 'with values of 100 bytes'),
  sizes: option.counts([3, 5, 10, 3], 'numbers of nodes'),
  rate: option.amountOrZero(1000, 'operations a second; 0: 32 clients, each of which waits for its reply'),
  move: option.text('', 'move-bytes-per-second of the nodes'),
  json: option.flag('one JSON object per line', true),
})
const { keys, sizes, rate, move } = options

const quietMs = 10_000
const beforeMs = 30_000
const root = temporaryDirectory().path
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
  const number = ++started
  const flags = [`--machine=m${number}`, ...(move === '' ? [] : [`--move-bytes-per-second=${move}`])]
  const server = await startCaskade(flags, { directory: directoryOf(number) })
  return { number, server, url: server.url }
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

await fill()
const digest = await digestOf(1)
const nodes = [await startNode()]
{
  using load = await SteadyLoad.start(nodes[0]!.server.port, rate, nextCommand)
  for (const size of sizes) report(await resize(size, load))
}
await Promise.all(nodes.map(({ server }) => server[Symbol.asyncDispose]()))
const differing: number[] = []
if (nodes.length <= 3) {
  for (const { number } of nodes) if ((await digestOf(number)) !== digest) differing.push(number)
  report({ bench: 'grow-digest', keys, digest, nodes: nodes.length, differing })
}
save({ keys, rate, sizes })
process.exit(differing.length === 0 ? 0 : 1)
