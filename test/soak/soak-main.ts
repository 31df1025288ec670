import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { OpenOptions } from '@caskade/engine'
import { checkNodes, type NodeSample } from './node-growth.js'
import { soakNodes } from './node-soak.js'
import { checkSoak } from './soak-growth.js'
import { soakRun } from './soak-run.js'

const usage = `npm run -s soak -- [options]

Runs a load with constant live data, and checks every result. Meanwhile memory, heap, descriptors and disk use must
level off. The last line is a JSON object. If a result was wrong or something has grown, the exit code is 1.

  --minutes N   default 30; a store needs 5 to level off, and nodes need 20
  --seed N      repeats the operations of an earlier run
  --json        only the last line

By default it runs puts, gets, deletes, batches, scans, snapshots, range deletes and compactions on an embedded store.

  --keys N      default 50000
  --store NAME  lsm (default) or bitcask
  --mmap MODE   auto (default) or off

With --nodes it runs expiring sessions, a cache with eviction, job queues, an index and a change stream on servers.
Their CPU time per operation must level off too. Each sample is printed as a line of JSON.

  --nodes N     1, or 3 and more for a cluster
  --rate N      operations a second, default 400; with fewer, nodes take longer to level off
  --leak LIST   plants leaks in the first node, in bytes, descriptors or microseconds for each sample:
                memory=500000,disk=2000000,descriptors=1,cpu=2000
  --judge FILE  runs nothing, and judges the samples in the saved output of such a run
`

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    keys: { type: 'string', default: '50000' },
    store: { type: 'string', default: 'lsm' },
    mmap: { type: 'string', default: 'auto' },
    seed: { type: 'string', default: String(Date.now() % 0x1_0000_0000) },
    nodes: { type: 'string' },
    rate: { type: 'string', default: '400' },
    leak: { type: 'string' },
    judge: { type: 'string' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const [minutes, keys, seed] = [values.minutes, values.keys, values.seed].map(Number) as [number, number, number]
const [nodes, rate] = [Number(values.nodes), Number(values.rate)]
const areNodesValid =
  values.nodes === undefined ? values.leak === undefined : nodes === 1 || (Number.isInteger(nodes) && nodes >= 3)
if (values.help || !areNodesValid || !(rate > 0) || !(minutes > 0) || !(keys >= 1) || !(seed >= 0)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const mebibytes = (bytes: number) => `${(bytes / 2 ** 20).toFixed(0)} MiB`

type Outcome = { flat: boolean } & Record<string, unknown>

async function onStore(directory: string): Promise<Outcome> {
  // The heap is measured after a garbage collection.
  setFlagsFromString('--expose-gc')
  globalThis.gc = runInNewContext('gc') as typeof globalThis.gc
  const { samples, operations } = await soakRun({
    directory,
    // With small memtables, flushes and compactions run most of the time.
    open: { store: values.store, mmap: values.mmap, memtableBytes: 4 << 20, cacheBytes: 16 << 20 } as OpenOptions,
    keys,
    seed,
    seconds: minutes * 60,
    sampleEveryMs: Math.max(100, minutes * 60),
    maintainEveryMs: 60_000,
    onSample: ({ seconds, anonymousBytes, mappedBytes, heapBytes, descriptors, handles, diskBytes }) => {
      if (values.json) return
      const memory = `${mebibytes(anonymousBytes)} anonymous, ${mebibytes(mappedBytes)} mapped`
      const heapAndDisk = `${mebibytes(heapBytes)} heap, ${mebibytes(diskBytes)} disk`
      console.log(`${seconds.toFixed(0)} s: ${memory}, ${heapAndDisk}, ${descriptors} descriptors, ${handles} handles`)
    },
  })
  return { operations, samples: samples.length, ...checkSoak(samples) }
}

function evaluate(samples: readonly NodeSample[]): Outcome {
  const result = checkNodes(samples)
  const { operations, seconds } = samples.at(-1)!
  return { operations, rate: Math.round(operations / seconds), samples: samples.length, ...result }
}

async function onNodes(directory: string): Promise<Outcome> {
  const samples: NodeSample[] = []
  const onSample = (sample: NodeSample): boolean => {
    samples.push(sample)
    if (!values.json) console.log(JSON.stringify(sample))
    return sample.seconds < minutes * 60
  }
  const sizes = { cacheBytes: 32 << 20, sessionMs: 10_000, stepsPerSample: 20 }
  const seen = await soakNodes({ directory, nodes, seed, rate, ...sizes, leak: values.leak, onSample })
  for (const [outcome, count] of Object.entries(seen)) if (count === 0) throw new Error(`the run had no ${outcome}`)
  return { seen, ...evaluate(samples) }
}

function report(outcome: Outcome): void {
  console.log(JSON.stringify(outcome))
  process.exitCode = outcome.flat ? 0 : 1
}

if (values.judge !== undefined) {
  const lines = readFileSync(values.judge, 'utf8').match(/^{"seconds".*]}$/gm) ?? []
  report(evaluate(lines.map((line) => JSON.parse(line))))
} else {
  // An exit also ends the nodes.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
  const directory = mkdtempSync(join(tmpdir(), 'caskade-soak-'))
  if (!values.json) console.log(`seed ${seed}, directory ${directory}`)
  const [run, subject] = values.nodes === undefined ? [onStore, { store: values.store }] : [onNodes, { nodes }]
  const head = { ...subject, minutes, seed }
  try {
    const outcome = await run(directory)
    report({ ...head, violations: 0, ...outcome, ...(!outcome.flat && { directory }) })
    if (outcome.flat) rmSync(directory, { recursive: true, force: true })
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error)
    console.log(JSON.stringify({ ...head, violations: 1, error: message, directory }))
    process.exitCode = 1
  }
}
