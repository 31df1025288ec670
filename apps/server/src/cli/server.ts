import { fileURLToPath } from 'node:url'
import { defaultLogLevel } from '../log.js'
import { type Node, startNode } from '../node.js'
import { nodeConfigFrom } from '../node-config.js'
import { commandAt, startSummary } from '../start-summary.js'
import { onStopSignal } from '../stop-signals.js'
import { version } from '../version.js'
import type { Command } from './command-context.js'
import { exitCode } from './exit-code.js'

export const server: Command = async ({ config, out, err, killDemoNode }) => {
  const nodeConfig = await nodeConfigFrom(config, defaultLogLevel(config.has('log-file'), err.isTTY === true))
  // Signals can arrive during recovery, before there is a node. They take effect after it.
  let node: Node | undefined
  let logRenamed = false
  process.on('SIGHUP', () => {
    if (node === undefined) logRenamed = true
    else node.reopenLog()
  })
  const stopped = onStopSignal((earlier) => {
    if (earlier === 1) node?.hurry()
    else process.exit(exitCode.failed)
  })
  node = await startNode({ ...nodeConfig, killDemoNode })
  if (logRenamed) node.reopenLog()
  out.write(
    startSummary({
      version,
      pid: process.pid,
      directory: node.store.directory,
      durability: nodeConfig.durability,
      stats: node.store.stats(),
      resp: node.resp,
      http: node.http,
      peers: node.peers,
      passwordSet: nodeConfig.password !== undefined,
      insecure: nodeConfig.insecure,
      command: commandAt(fileURLToPath(import.meta.url)),
    }),
  )
  const isRemoved = await Promise.race([stopped.then(() => false), node.removed.then(() => true)])
  if (isRemoved) out.write('The cluster has removed this node. Its data directory is not needed any more.\n')
  out.write('Stopping: running requests end, then everything is flushed. A second signal cuts them off.\n')
  await node.handOver()
  const closed = node.close()
  // No other node answers it any more.
  if (isRemoved) node.hurry()
  await closed
  out.write('Stopped.\n')
  return exitCode.ok
}
