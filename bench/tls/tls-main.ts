import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { caskadePath } from '@caskade/server/processes'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { cpuUsOfRound, forSeconds, runRound } from '../cluster/rounds.js'
import { startCaskade, startRedis } from '../redis/measured-server.js'
import { inTurns, median, medianRatio, option, rounded, startBench, temporaryDirectory } from '../runner/index.js'

const { options, report, save } = startBench('tls', {
  rows: option.someOf(['port', 'peers'], 'the Redis port, and the connections between nodes'),
  rounds: option.count(5, 'after one to warm up'),
})
const { rows, rounds } = options
const run = promisify(execFile)
const keys = 100_000

/** `measure` returns microseconds for an operation. */
async function compare(subject: string, measure: (pipeline: number, isTls: boolean) => Promise<number>): Promise<void> {
  for (const pipeline of [1, 16]) {
    const turns = { rounds, warmUps: 1, alternates: true }
    const [plain, tls] = await inTurns([false, true], turns, (isTls) => measure(pipeline, isTls))
    const [plainUs, tlsUs] = [rounded(median(plain!)), rounded(median(tls!))]
    report({ bench: 'tls', subject, pipeline, plainUs, tlsUs, ratio: rounded(medianRatio(tls!, plain!)) })
  }
}

if (rows.includes('port')) {
  const directory = temporaryDirectory().path
  for (const words of [['init'], ['issue', 'node', '127.0.0.1']])
    await run(process.execPath, [caskadePath, 'cert', ...words, '--cert-dir', directory])
  const files = ['--tls-cert-file', join(directory, 'node.crt'), '--tls-key-file', join(directory, 'node.key')]
  const tls = `${await freePort()}`
  for (const [subject, start, flags] of [
    ['Caskade', startCaskade, `--resp-tls-port ${tls} --http-tls-port 0`],
    ['Redis', startRedis, `--tls-port ${tls} --tls-auth-clients no --auto-aof-rewrite-percentage 0`],
  ] as const) {
    await using server = await start([...flags.split(' '), ...files])
    await compare(`${subject}, Redis port`, async (pipeline, isTls) => {
      const [requests, before] = [pipeline === 1 ? 25_000 : 320_000, server.cpuUs()]
      const port = isTls ? ['-p', tls, '--tls', '--cacert', join(directory, 'ca.crt')] : ['-p', `${server.port}`]
      const load = `-q -t set,get -d 100 -r ${keys} -P ${pipeline} -n ${requests}`
      await run('redis-benchmark', [...port, ...load.split(' ')])
      return (server.cpuUs() - before) / (2 * requests)
    })
  }
}

if (rows.includes('peers')) {
  await using plain = await startCaskadeCluster(3, keys)
  await using tls = await startCaskadeCluster(3, keys, { clusterSecret: { secrets: ['the secret of a benchmark'] } })
  await compare('Caskade, between nodes', (pipeline, isTls) =>
    runRound(isTls ? tls : plain, { pipeline, connections: 48 }, forSeconds(2)).then(cpuUsOfRound),
  )
}
save({ rounds, keys })
