import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { type CaskadeCluster, startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { chooseFrom, closedLoop } from '../cluster/cluster-load.js'
import { sum } from '../cluster/measured-cluster.js'
import { caskadePath, MeasuredServer, nodeFlags } from '../redis/measured-server.js'
import { saveResults } from '../results-writer.js'

const usage = `npm run -s bench:tls -- [options]

Measures the processor time that servers take for an operation, with TLS and without, in turns. Each ratio is the median of the rounds.

  port    a node alone, and Redis with appendfsync everysec, at their plain and their TLS port: redis-benchmark with SET and
          GET of 100,000 keys, 50 clients, 100-byte values. Needs redis-server and redis-benchmark, both built with TLS
  peers   two clusters of three nodes, one of them with a cluster secret: 48 plain clients at the leaders, 70 % reads

  --rows LIST   default port,peers
  --rounds N    default 5
  --json        one JSON object per line instead of text
  --save        writes bench/results/tls.json
`

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: 'port,peers' },
    rounds: { type: 'string', default: '5' },
    json: { type: 'boolean' },
    save: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const [rows, rounds] = [values.rows.split(','), Number(values.rounds)]
if (values.help || !(rounds >= 1) || rows.some((row) => row !== 'port' && row !== 'peers')) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const run = promisify(execFile)
const directory = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
const pipelines = [1, 16]
const keys = 100_000
const lines: object[] = []

const median = (numbers: number[]) => Number(numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!.toFixed(2))

/** `measure` returns microseconds for an operation. The first round only warms up. */
async function compare(subject: string, pipeline: number, measure: (isTls: boolean) => Promise<number>): Promise<void> {
  const pairs: { plain: number; tls: number }[] = []
  for (let round = 0; round <= rounds; round++) {
    const pair = { plain: 0, tls: 0 }
    for (const isTls of round % 2 === 0 ? [false, true] : [true, false])
      pair[isTls ? 'tls' : 'plain'] = await measure(isTls)
    if (round > 0) pairs.push(pair)
  }
  const [plainUs, tlsUs] = [median(pairs.map(({ plain }) => plain)), median(pairs.map(({ tls }) => tls))]
  const ratio = median(pairs.map(({ plain, tls }) => tls / plain))
  lines.push({ bench: 'tls', subject, pipeline, plainUs, tlsUs, ratio })
  const text = `${subject}, pipeline ${pipeline}: ${plainUs} µs without TLS, ${tlsUs} µs with it, ${ratio} times as much`
  console.log(values.json ? JSON.stringify(lines.at(-1)) : text)
}

async function comparePorts(): Promise<void> {
  for (const words of [['init'], ['issue', 'node', '127.0.0.1']])
    await run(process.execPath, [caskadePath, 'cert', ...words, '--cert-dir', directory])
  const files = ['--tls-cert-file', join(directory, 'node.crt'), '--tls-key-file', join(directory, 'node.key')]
  const [plain, tls] = [await freePort(), await freePort()]
  const words = (text: string) => text.split(' ')
  const ofCaskade = words(`--resp-port ${plain} --resp-tls-port ${tls} --http-port 0 --http-tls-port 0 --peer-port 0`)
  const ofRedis = words(
    `--bind 127.0.0.1 --port ${plain} --tls-port ${tls} --tls-auth-clients no --appendonly yes --auto-aof-rewrite-percentage 0`,
  )
  for (const [subject, command, args] of [
    [
      'Caskade',
      process.execPath,
      [...nodeFlags, caskadePath, 'server', '--data-dir', join(directory, 'data'), ...ofCaskade],
    ],
    ['Redis', 'redis-server', ['--dir', directory, '--save', '', ...ofRedis]],
  ] as const) {
    const server = await MeasuredServer.start(plain, command, [...args, ...files])
    for (const pipeline of pipelines)
      await compare(`${subject}, Redis port`, pipeline, async (isTls) => {
        const [requests, before] = [pipeline === 1 ? 25_000 : 320_000, server.cpuUs()]
        const port = isTls ? ['-p', `${tls}`, '--tls', '--cacert', join(directory, 'ca.crt')] : ['-p', `${plain}`]
        await run('redis-benchmark', [
          ...port,
          ...words(`-q -t set,get -d 100 -r ${keys} -P ${pipeline} -n ${requests}`),
        ])
        return (server.cpuUs() - before) / (2 * requests)
      })
    await server.stop('SIGKILL')
  }
}

async function usOfCluster(cluster: CaskadeCluster, pipeline: number): Promise<number> {
  const clients = cluster.leaders.flatMap(({ port, keys }) =>
    Array.from({ length: 16 }, () =>
      cluster.connect(port, { pipeline, next: chooseFrom(keys, 'uniform'), reads: 0.7 }),
    ),
  )
  const before = await cluster.usage()
  closedLoop(clients)
  await delay(2000)
  await Promise.all(clients.map((client) => client.stop()))
  const failure = clients.find((client) => client.failure !== '')?.failure
  if (failure !== undefined) throw new Error(failure)
  return ((await cluster.usage()).cpuUs - before.cpuUs) / sum(clients.map(({ done }) => done))
}

async function comparePeers(): Promise<void> {
  await using plain = await startCaskadeCluster(join(directory, 'plain'), 3, keys)
  process.env.BENCH_CLUSTER_SECRET = 'the secret of a benchmark'
  await using tls = await startCaskadeCluster(join(directory, 'tls'), 3, keys)
  for (const pipeline of pipelines)
    await compare('Caskade, between nodes', pipeline, (isTls) => usOfCluster(isTls ? tls : plain, pipeline))
}

if (rows.includes('port')) await comparePorts()
if (rows.includes('peers')) await comparePeers()
if (values.save)
  saveResults('tls', {
    command: `npm run -s bench:tls -- ${process.argv.slice(2).join(' ')}`,
    settings: { rounds, keys },
    lines,
  })
