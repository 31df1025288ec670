import { fileURLToPath } from 'node:url'
import { replicationFactorOf } from '../../config/replication-factor.js'
import type { Command, Output } from '../command-context.js'
import { exitCode } from '../exit-code.js'
import { childrenTable } from './child-node.js'
import { DemoCluster } from './demo-cluster.js'
import { requestedNodeCount } from './machine-plan.js'
import { commandAt } from './start-summary.js'

const restartMs = 10_000

export const demo: Command = async ({ config, out }) => {
  const stopped = new Promise<void>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => resolve())
  })
  const nodes = requestedNodeCount(config) ?? 3
  const replicas = replicationFactorOf(config.optionalNumber('replicas'))
  const defaultBucket = config.optionalText('default-bucket') ?? 'strong'
  out.write(`Starting ${nodes} ${nodes === 1 ? 'node' : 'nodes'} on this machine.\n`)
  if (process.env.CASKADE_PASSWORD) out.write('The demo ignores CASKADE_PASSWORD: its nodes have no password.\n')
  const cluster = await DemoCluster.start({
    nodes,
    replicas,
    defaultBucket,
    ports: { resp: config.number('resp-port'), http: config.number('http-port'), peer: config.number('peer-port') },
    restartMs,
    print: (line) => out.write(`${line}\n`),
  })
  const shown = show(cluster, defaultBucket, out)
  await stopped
  await cluster.stop()
  await shown
  out.write('\nThe nodes have stopped, and their data is removed.\n')
  return exitCode.ok
}

async function show(cluster: DemoCluster, defaultBucket: string, out: Output): Promise<void> {
  await cluster.untilJoined()
  if (cluster.isStopping) return
  const { nodes } = cluster
  const [first, last] = [nodes[0]!, nodes.at(-1)!]
  const command = commandAt(fileURLToPath(import.meta.url))
  const url = first.ports.http === 7380 ? '' : ` --url http://127.0.0.1:${first.ports.http}`
  const multiMasterHint = [
    'All keys are multi-master. Hashes, lists, transactions and scripts need a strong bucket:',
    '',
    `  ${command} bucket put jobs: --kind strong${url}`,
    '',
  ]
  const lines = [
    '',
    childrenTable(nodes.map(({ child }) => child)),
    `Open http://127.0.0.1:${first.ports.http} in a browser to see the cluster.`,
    '',
    'Try it in another terminal. Each node answers for all keys:',
    '',
    `  redis-cli -p ${first.ports.resp} SET greeting hello`,
    `  curl 127.0.0.1:${last.ports.http}/api/v1/kv/greeting`,
    `  ${command} explain greeting${url}`,
    `  ${command} status --watch${url}`,
    '',
    ...(defaultBucket === 'strong' ? [] : multiMasterHint),
    'Ctrl-C stops the nodes and removes their data.',
    '',
  ]
  out.write(`${lines.join('\n')}\n`)
  await cluster.reportWhenReplicated()
  if (cluster.isStopping || cluster.toleratedFailures === 0) return
  out.write(`Kill one, and keep working:\n\n  kill -9 ${last.child.process.pid}\n\n`)
}
