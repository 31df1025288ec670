import { closeSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { option, rounded, startBench, sum } from '../runner/index.js'
import { checkCluster, settled, startCaskadeCluster } from './caskade-cluster.js'

const { options, report, save } = startBench('heal', { keys: option.count(1_000_000, 'of the cluster') })
const { keys } = options

await using cluster = await startCaskadeCluster(3, keys, { scrubIntervalSeconds: 0 })
const node = cluster.processes[1]!
const sentBytes = async (): Promise<number> => sum((await cluster.stats()).map(({ bytesSent }) => bytesSent))

/** Flips a bit of the largest table. Returns the bytes of all tables. */
function flip(offsetOf: (bytes: number) => number): number {
  const tables = readdirSync(node.directory)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => ({ path: join(node.directory, name), bytes: statSync(join(node.directory, name)).size }))
  const { path, bytes } = tables.reduce((a, b) => (b.bytes > a.bytes ? b : a))
  const at = offsetOf(bytes)
  const file = openSync(path, 'r+')
  writeSync(file, Buffer.of(readFileSync(path)[at]! ^ 1), 0, 1, at)
  closeSync(file)
  return sum(tables.map((table) => table.bytes))
}

const places = { block: (bytes: number): number => bytes >>> 1, footer: (bytes: number): number => bytes - 1 }
for (const [damaged, offsetOf] of Object.entries(places)) {
  await node.order({ flush: true })
  await settled(cluster.stats, 5000)
  const storeBytes = flip(offsetOf)
  const before = await sentBytes()
  const found = await node.order({ findDamage: true })
  if (found.damagedPartitions === 0) throw new Error('the node has found no damage')
  const beganMs = performance.now()
  while ((await node.ask()).damagedPartitions > 0) await delay(50)
  const seconds = rounded((performance.now() - beganMs) / 1000, 1)
  const movedBytes = (await sentBytes()) - before
  const recordsWritten = (await node.ask()).sequence - found.sequence
  await settled(cluster.stats)
  await checkCluster(cluster)
  const movedPercent = rounded((100 * movedBytes) / storeBytes)
  report({ bench: 'heal', damaged, keys, storeBytes, movedBytes, movedPercent, recordsWritten, seconds })
}
save({ nodes: 3 })
