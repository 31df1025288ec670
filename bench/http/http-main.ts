import { type CaskadeCluster, startCaskadeCluster, withBucket } from '../cluster/caskade-cluster.js'
import { valueBytes } from '../cluster/cluster-load.js'
import type { MeasuredCluster } from '../cluster/measured-cluster.js'
import { cpuUsOfRound, forSeconds, type LoadShape, load, type Round, runRound } from '../cluster/rounds.js'
import {
  inTurns,
  medianBy,
  medianRatio,
  option,
  ratiosOf,
  rounded,
  spreadPercent,
  startBench,
} from '../runner/index.js'
import { isWebdisMissing, startBareHttp, startWebdis } from './peers.js'

const serverTexts = {
  one: 'one node',
  'node-http': 'bare `node:http`',
  webdis: 'webdis and Redis',
  strong: 'three nodes, strong',
  lww: 'three nodes, `lww`',
}
/** `connections`: to each node. */
const requestKinds = {
  redis: { text: 'Redis port, no pipeline', pipeline: 1, connections: 32, isHttp: false },
  pipeline: { text: 'Redis port, pipeline 16', pipeline: 16, connections: 16, isHttp: false },
  http: { text: 'HTTP, single keys', pipeline: 1, connections: 32, isHttp: true },
  batch: { text: 'HTTP, batches of 100', pipeline: 100, connections: 4, isHttp: true },
}
type Servers = keyof typeof serverTexts
interface Row {
  readonly name: string
  readonly servers: Servers
  readonly requests: keyof typeof requestKinds
}

const isPeer = (servers: Servers): boolean => servers === 'node-http' || servers === 'webdis'
const allRows = (Object.keys(serverTexts) as Servers[]).flatMap((servers): Row[] =>
  isPeer(servers)
    ? [{ name: servers, servers, requests: 'http' }]
    : (['redis', 'http', 'pipeline', 'batch'] as const).map((requests) => ({
        name: `${servers}-${requests}`,
        servers,
        requests,
      })),
)

/** `budget`: the highest acceptable ratio of their CPU times per key. */
const comparisons: readonly (readonly [row: string, baseline: string, budget?: number])[] = [
  ['one-http', 'one-redis', 4.2],
  ['one-http', 'node-http'],
  ['one-http', 'webdis'],
  ['one-batch', 'one-pipeline', 2.5],
  ['strong-http', 'strong-redis', 2.3],
  ['strong-batch', 'strong-pipeline', 1.5],
  ['lww-http', 'strong-redis', 2.6],
  ['lww-http', 'lww-redis'],
  ['lww-batch', 'lww-pipeline'],
]

const { options, report, progress, save, refuse } = startBench('http', {
  rows: option.someOf(
    allRows.map(({ name }) => name),
    'to measure',
  ),
  keys: option.count(100_000, 'of each bucket', 1000, 10_000_000),
  seconds: option.amount(0.7, 'of a round'),
  rounds: option.count(15, 'of which the median counts'),
  warmUp: option.amountOrZero(10, 'seconds of load for each row of three nodes, and half as many for one node'),
  profiles: option.text('', 'adds a run with a profiler, and writes TEXT-ROW-n1.cpuprofile and so on'),
})
const { keys, seconds, rounds } = options
const password = 'a-password-of-the-benchmark'

if (isWebdisMissing && options.rows.includes('webdis'))
  console.error('webdis or redis-server is not there: that row is left out')
const rows = allRows.filter(({ name }) => options.rows.includes(name) && !(name === 'webdis' && isWebdisMissing))
if (rows.length === 0) refuse('no row is left')
const needs = (...some: Servers[]): boolean => rows.some(({ servers }) => some.includes(servers))

await using three = needs('strong', 'lww') ? await startCaskadeCluster(3, keys, { password }) : undefined
await using one = needs('one') ? await startCaskadeCluster(1, keys, { password }) : undefined
await using bare = needs('node-http') ? await startBareHttp(keys, password) : undefined
await using webdis = needs('webdis') ? await startWebdis(keys) : undefined
const lww = needs('lww') ? await withBucket(three!, keys) : undefined
const clusterOf = ({ servers }: Row): MeasuredCluster =>
  ({ one, 'node-http': bare, webdis, strong: three, lww })[servers]!

function shapeOf(row: Row): LoadShape {
  const { pipeline, connections, isHttp } = requestKinds[row.requests]
  return { pipeline, isHttp, connections: connections * clusterOf(row).anywhere.length, isAnywhere: true }
}

// Twice, because each new kind of request makes V8 recompile code that the earlier kinds share.
progress('warming up')
for (const row of [...rows, ...rows]) {
  const share = clusterOf(row).anywhere.length > 1 ? 1 / 2 : 1 / 4
  await load(clusterOf(row), shapeOf(row), forSeconds(share * options.warmUp))
}

const indexOf = (name: string): number => rows.findIndex((row) => row.name === name)
const compared = comparisons.filter(([own, other]) => indexOf(own) >= 0 && indexOf(other) >= 0)
const spreadsOf = (all: Round[][]): number[] =>
  compared.map(([own, other]) => spreadPercent(ratiosOf(all[indexOf(own)]!, all[indexOf(other)]!, cpuUsOfRound)))

progress('measuring')
const found = await inTurns(rows, { rounds, alternates: true, spreadsOf }, async (row) => {
  const round = await runRound(clusterOf(row), shapeOf(row), forSeconds(seconds))
  if (round.absent > 0) throw new Error(`${row.name}: ${round.absent} reads have found no value`)
  return round
})
const roundsOf = (name: string): Round[] => found[indexOf(name)]!

for (const { name, servers, requests } of rows) {
  const round = medianBy(roundsOf(name), cpuUsOfRound)
  report({
    bench: name,
    subject: isPeer(servers) ? servers : 'caskade',
    servers: serverTexts[servers],
    requests: requestKinds[requests].text,
    opsPerSec: Math.round(round.opsPerSec),
    cpuUsPerOp: rounded(cpuUsOfRound(round)),
    serverCores: rounded((cpuUsOfRound(round) * round.opsPerSec) / 1e6),
    senderCores: round.machine.senderCores,
    ...round.tableReads,
  })
}

const spreads = spreadsOf(found)
for (const [i, [bench, bestPeer, budget]] of compared.entries()) {
  const [ours, others] = [roundsOf(bench), roundsOf(bestPeer)]
  const { servers, requests } = rows.find(({ name }) => name === bestPeer)!
  const where = bench.startsWith(servers) ? '' : `, ${servers}`
  const baseline = isPeer(servers) ? serverTexts[servers] : requestKinds[requests].text + where
  const times = medianRatio(ours, others, cpuUsOfRound)
  const ratios = { cpuTimes: rounded(times), ratio: rounded(1 / times, 3), spreadPercent: spreads[i] }
  report({ bench, subject: 'caskade', bestPeer, baseline, ...ratios, ...(budget !== undefined && { budget }) })
}

for (const row of options.profiles === '' ? [] : rows.filter(({ servers }) => !isPeer(servers))) {
  const cluster = clusterOf(row) as CaskadeCluster
  await cluster.profile(`${options.profiles}-${row.name}`, () => load(cluster, shapeOf(row), forSeconds(5 * seconds)))
}

save({
  load: `${valueBytes}-byte values of which half compresses, ${keys} keys, 70 % reads, any node`,
  seconds,
  rounds,
})
