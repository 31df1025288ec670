import { fileURLToPath } from 'node:url'
import { addressText } from '@caskade/cluster/internal'
import { commentWarnings } from '../../config/cluster-secret.js'
import { passwordWarnings } from '../../config/load-config.js'
import { type NodeConfig, nodeConfigFrom } from '../../config/node-config.js'
import { checkSentinelPorts } from '../../config/sentinel-ports.js'
import { keepInstalledFiles } from '../../installed-files.js'
import { defaultLogLevel } from '../../log/log-file.js'
import { type Node, startNode } from '../../node.js'
import { version } from '../../version.js'
import type { Command, CommandContext, Output } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { onStopSignal } from '../stop-signals.js'
import { nodeCount, planMachine } from './machine-plan.js'
import { NodeSupervisor } from './node-supervisor.js'
import { prepareServerProcess } from './server-process.js'
import { commandAt, startSummary } from './start-summary.js'

/** After a stop signal during startup, the node gets this long to finish opening its store before the process exits. */
const startGraceMs = 3000

export const server: Command = async (context) => {
  const { config, out, err, parent } = context
  const nodeConfig = await nodeConfigFrom(config, defaultLogLevel(config.has('log-file'), err.isTTY === true))
  checkSentinelPorts(nodeConfig)
  const passwords = {
    password: nodeConfig.password,
    'etcd-password': nodeConfig.etcd?.password,
    'sentinel-password': nodeConfig.sentinelPassword,
  }
  const warnings =
    parent === undefined ? [...(await passwordWarnings(config, passwords)), ...commentWarnings(nodeConfig)] : []
  for (const warning of warnings) err.write(`caskade: warning: ${warning}\n`)
  const count = parent === undefined ? nodeCount(config) : 1
  if (count === 1) return runNode(nodeConfig, context)
  const share = { 'memory-limit-bytes': Math.max(2 ** 20, Math.floor(nodeConfig.memoryLimitBytes / count)) }
  const plan = planMachine(config, count).map((settings) => ({ ...settings, ...share }))
  return new NodeSupervisor(plan, out).run()
}

async function runNode(nodeConfig: NodeConfig, { out, parent }: CommandContext): Promise<ExitCode> {
  // The signal handlers are installed before the node starts, so they must cope with `undefined`.
  let node: Node | undefined
  let isReloadDue = false
  const reload = () => {
    isReloadDue = node === undefined
    node?.reopenLog()
    node?.reloadCertificate()
  }
  process.on('SIGHUP', reload)
  const signalled = onStopSignal((earlier) => {
    if (earlier === 1) node?.hurry()
    else process.exit(exitCode.failed)
  })
  const stopped = Promise.race([signalled, parent?.stopped ?? signalled])
  prepareServerProcess(nodeConfig.memoryLimitBytes)
  keepInstalledFiles(import.meta.url)
  node = await startUnlessStopped({ ...nodeConfig, killDemoNode: parent?.killDemoNode }, stopped, out)
  if (node === undefined) return exitCode.ok
  if (isReloadDue) reload()
  out.write(
    startSummary({
      version,
      pid: process.pid,
      directory: node.store.directory,
      durability: nodeConfig.durability,
      stats: node.store.stats(),
      resp: node.resp,
      http: node.http,
      tls: node.tlsPorts && { ...nodeConfig.tls!, ports: node.tlsPorts },
      peers: node.peers,
      sentinelPorts: node.sentinelPorts,
      passwordSet: nodeConfig.password !== undefined,
      insecure: nodeConfig.insecure,
      command: commandAt(fileURLToPath(import.meta.url)),
    }),
  )
  if (node.refusal !== undefined) out.write(`But ${node.refusal}.\n`)
  parent?.ready({
    number: node.partitions?.node.member || 1,
    resp: addressText(node.resp),
    http: addressText(node.http),
    directory: node.store.directory,
  })
  const isRemoved = await Promise.race([stopped.then(() => false), node.removed.then(() => true)])
  if (isRemoved) parent?.removed()
  if (isRemoved)
    out.write(
      'The cluster has removed this node. Its data directory is not needed any more.\n' +
        'If it was removed while unreachable, first save its bucket records with "caskade export FILE --data-dir DIR".\n',
    )
  out.write('Stopping: running requests finish, then everything is flushed. A second signal cuts them off.\n')
  // Skip the leadership transfer if the parent process is stopping all nodes of the cluster, because no node could take
  // over.
  const hasOtherMachines = node.partitions?.node.overview?.members.some(({ host }) => host !== nodeConfig.machine)
  const closed = parent === undefined || process.connected || hasOtherMachines ? node.close() : node.closeWithCluster()
  // Other nodes do not respond to a node that the cluster has removed, so shut down without waiting for them.
  if (isRemoved) node.hurry()
  await closed
  const { readOnlyReason } = node.store.stats()
  if (readOnlyReason !== undefined)
    throw new CliError(exitCode.failed, `the node has stopped, and had a failure before: ${readOnlyReason}`)
  out.write('Stopped.\n')
  return exitCode.ok
}

/** Starts the node. Returns `undefined` if it was stopped while waiting for its cluster. */
async function startUnlessStopped(config: NodeConfig, stopped: Promise<void>, out: Output): Promise<Node | undefined> {
  const stopping = new AbortController()
  let isStarting = true
  let timer: NodeJS.Timeout | undefined
  void stopped.then(() => {
    if (!isStarting) return
    stopping.abort()
    // Exiting is safe, because recovery and DNS lookups may be interrupted at any point.
    timer = setTimeout(() => process.exit(exitCode.ok), startGraceMs).unref()
  })
  try {
    const node = await startNode({ ...config, signal: stopping.signal })
    clearTimeout(timer)
    return node
  } catch (error) {
    if (error !== stopping.signal.reason) throw error
    out.write('Stopped.\n')
    return undefined
  } finally {
    isStarting = false
  }
}
