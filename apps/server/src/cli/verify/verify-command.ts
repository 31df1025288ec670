import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { RespClient } from '@caskade/client/internal'
import { addressText } from '@caskade/cluster/internal'
import { countOf } from '../../number-text.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { responseTimeoutMs, succeedsWithin } from './load.js'
import { outcomeOf, verdictText } from './verdict-text.js'
import { Verification, verificationPrefix } from './verification.js'
import { WatchedCluster } from './watched-cluster.js'

const pollMs = 1000
/**
 * Consecutive healthy polls required before a fault is injected, because nodes need time to notice the previous fault.
 */
const healthyPollsBeforeFault = 3
const recoveryTimeoutMs = 60_000

export const verify: Command = async (context) => {
  const { config, out, err } = context
  const cluster = await WatchedCluster.from(config)
  if (!cluster.isHealthy) await untilHealthy(cluster, context)
  await checkReachable(cluster)
  const seed = randomInt(2 ** 32)
  const prefix = verificationPrefix(seed)
  // The clients start at once, and their keys must be strong and must not expire.
  const isNested = await cluster.hasBucketAround(prefix)
  if (isNested) {
    err.write(`Creating the strong bucket ${prefix}, which can take minutes inside a large multi-master one.\n`)
    await cluster.changeBucket('PUT', prefix, { kind: 'strong' })
  }
  const verification = new Verification(cluster, { seed })
  const interrupt = new AbortController()
  const onInterrupt = () => interrupt.abort()
  process.once('SIGINT', onInterrupt)
  const { length: nodes } = cluster.nodes()
  try {
    if (nodes > 1) await verification.addStrongBucket()
    const hasBuckets = config.boolean('multi-master') || !config.has('multi-master')
    if (hasBuckets && nodes >= 3) await verification.addMultiMaster(await cluster.replicaCount())
    await verification.addChangeStream()
    err.write(`Clients use ${countOf(nodes, 'node')} for ${countOf(config.number('seconds'), 'second')}.\n`)
    const faults = await watch(cluster, verification, context, interrupt.signal)
    await verification.stop()
    if (!(await cluster.refresh())) await untilHealthy(cluster, context)
    const verdict = await verification.check()
    const outcome = outcomeOf(verdict)
    const report = { outcome, faults, ...verdict, late: verdict.late.length, availability: verdict.availability.all }
    out.write(config.text('output') === 'table' ? verdictText(verdict) : `${JSON.stringify(report)}\n`)
    return outcome === 'passed' ? exitCode.ok : exitCode.failed
  } finally {
    process.off('SIGINT', onInterrupt)
    const deleteOuterBucket = () =>
      cluster.changeBucket('DELETE', prefix).then(
        () => true,
        () => false,
      )
    const isDeleted = await verification.deleteAll().finally(() => verification.close())
    if (!isDeleted || (isNested && !(await succeedsWithin(recoveryTimeoutMs, deleteOuterBucket, pollMs))))
      err.write(`Some keys or buckets that begin with ${prefix} could not be deleted.\n`)
  }
}

async function untilHealthy(cluster: WatchedCluster, { err }: CommandContext): Promise<void> {
  err.write('Waiting until all nodes are alive and have their copies.\n')
  if (!(await succeedsWithin(recoveryTimeoutMs, () => cluster.refresh(), pollMs)))
    throw new CliError(
      exitCode.failed,
      'the results cannot be verified while nodes or copies are missing: see "caskade status"',
    )
}

async function checkReachable(cluster: WatchedCluster): Promise<void> {
  for (const { number, resp } of cluster.nodes()) {
    const client = await RespClient.connect(resp.port, resp.host, responseTimeoutMs(cluster), cluster.tls).catch(
      ({ message }: Error) => {
        throw new CliError(
          exitCode.cannotConnect,
          `cannot reach the Redis port of node ${number}, ${addressText(resp)}: ${message}`,
        )
      },
    )
    client.close()
  }
}

/**
 * Polls the cluster until the run ends, and injects faults with the `--chaos` command. Returns the number of faults.
 */
async function watch(
  cluster: WatchedCluster,
  verification: Verification,
  context: CommandContext,
  signal: AbortSignal,
): Promise<number> {
  const command = context.config.optionalText('chaos')
  const endsAt = performance.now() + context.config.number('seconds') * 1000
  let [faults, healthyPolls] = [0, healthyPollsBeforeFault]
  while (performance.now() < endsAt && !signal.aborted) {
    await delay(pollMs)
    healthyPolls = (await cluster.refresh()) ? healthyPolls + 1 : 0
    if (command === undefined || healthyPolls < healthyPollsBeforeFault || signal.aborted) continue
    await causeFault(command, cluster, verification, context)
    faults++
    healthyPolls = 0
    // Give the nodes time to notice the fault, even if the run is over.
    await delay(pollMs)
  }
  return faults
}

async function causeFault(
  command: string,
  cluster: WatchedCluster,
  verification: Verification,
  { err }: CommandContext,
): Promise<void> {
  const { random, pace } = verification.context
  const node = random.pick(cluster.nodes())
  const variables = {
    NODE_NUMBER: `${node.number}`,
    NODE_HOST: node.http.host,
    NODE_PID: `${await cluster.pidOf(node)}`,
  }
  err.write(`Running the --chaos command for node ${node.number}.\n`)
  pace.hurry(pollMs)
  const child = spawn(command, { shell: true, env: { ...process.env, ...variables }, stdio: ['ignore', 2, 2] })
  const [code, signal] = await once(child, 'exit')
  if (code !== 0 && signal !== 'SIGINT')
    throw new CliError(exitCode.failed, `the --chaos command exited with ${code ?? signal}`)
}
