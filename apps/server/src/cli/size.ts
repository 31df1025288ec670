import { replicationFactorOf } from '../config/replication-factor.js'
import { bytesText, countOf, countText, durationText } from '../number-text.js'
import type { Command } from './command-context.js'
import { CliError, exitCode } from './exit-code.js'
import { durationsOf } from './size-durations.js'
import { cpuUsPerOpAt, failuresOf, machineRequirements, machinesFor, nodesMax, type Workload } from './size-policy.js'

type Requests = Required<Pick<Workload, 'pipeline' | 'protocol' | 'routing'>>

/**
 * Derives the request pattern from the settings. By default, Redis clients send each request to the key's leader, and
 * HTTP clients send single keys through a load balancer.
 */
function requestsOf(config: Parameters<Command>[0]['config']): Requests {
  const isHttp = config.text('protocol') === 'http'
  const routing = config.optionalText('routing') ?? (isHttp ? 'any' : 'leaders')
  const [batch, pipeline] = [config.optionalNumber('batch'), config.number('pipeline')]
  const { source } = config.resolved.get('pipeline')!
  if (source === 'flag' && batch !== undefined && batch !== pipeline)
    throw new CliError(exitCode.usage, '--batch and --pipeline both set the keys that are sent at once: give only one')
  return {
    pipeline: batch ?? (isHttp && source !== 'flag' ? 1 : pipeline),
    protocol: isHttp ? 'http' : 'redis',
    routing: routing === 'any' ? 'any' : 'leaders',
  }
}

function requestsText({ pipeline, protocol, routing }: Requests): string {
  const [single, several] =
    protocol === 'http'
      ? ['HTTP requests for single keys', `HTTP batches of ${countText(pipeline)} keys with ?atomic=false`]
      : ['Redis commands without a pipeline', `Redis pipelines of ${countText(pipeline)} commands`]
  return `${pipeline === 1 ? single : several}, sent to ${routing === 'any' ? 'any node' : 'the leaders of their keys'}`
}

export const size: Command = async ({ config, out }) => {
  if (!config.has('keys') || !config.has('ops'))
    throw new CliError(exitCode.usage, 'give the number of keys with --keys, and the operations a second with --ops')
  const workload = {
    keys: config.number('keys'),
    opsPerSecond: config.number('ops'),
    recordBytes: config.number('record-bytes'),
    ...requestsOf(config),
    replicas: replicationFactorOf(config.optionalNumber('replicas')),
    kind: config.optionalText('kind') === 'multi-master' ? 'multi-master' : 'strong',
  } as const
  const machine = { cores: config.number('cores'), memoryBytes: config.number('memory-bytes') }
  const machines = config.optionalNumber('machine-count') ?? machinesFor(workload, machine)
  if (machines !== undefined && machines < workload.replicas)
    throw new CliError(
      exitCode.usage,
      `${workload.replicas} replicas need as many machines, and --machine-count is ${machines}: raise it, or lower --replicas`,
    )
  const seconds = config.number('recopy-after-seconds') || Number.POSITIVE_INFINITY
  const backlog = { seconds, bytesMax: config.number('backlog-bytes-max') }
  const each = machineRequirements({ ...workload, backlog }, machines ?? nodesMax)
  if (machines === undefined || machines * each.cores > nodesMax)
    throw new CliError(
      exitCode.failed,
      `the ${countText(nodesMax)} nodes that a cluster can have are not enough for this, with ${requestsText(workload)}`,
    )
  const cpuUs = cpuUsPerOpAt(workload, machines, each.cores)
  const durations = durationsOf(workload, machines, each.cores)
  const backlogText =
    workload.replicas === 1
      ? ''
      : `, with ${bytesText(each.backlogDiskBytes)} for the ${workload.kind === 'strong' ? 'journal that is' : 'hints that are'} kept for an absent machine`
  const lines = [
    `${countOf(machines, 'machine')}, of which ${['none', 'one', 'two'][failuresOf(workload)]} may fail. Each needs:`,
    '',
    `processor  ${countOf(each.cores, 'core')}, with one node on each (--nodes auto), for p99 below 10 ms`,
    `memory     ${bytesText(each.memoryBytes)}, so that all its records are cached`,
    `disk       ${bytesText(each.diskBytes)}${backlogText}`,
    `network    ${bytesText(each.networkBytesPerSecond)} a second`,
    '',
    `backup     ${durationText(1000 * durations.backupSeconds)} for a base`,
    `restore    ${durationText(1000 * durations.restoreSeconds)}, without indexes`,
    `replace    ${durationText(1000 * durations.replaceSeconds)} to fill a new machine, if clients leave half of each core`,
    '',
    `This is an estimate: ${cpuUs} µs for an operation, with its compactions, follow from benchmarks with 70 % reads and 100-byte values.`,
    `It assumes ${requestsText(workload)}. Change that with --protocol, --batch and --routing.`,
  ]
  const json = JSON.stringify({ ...workload, cpuUsPerOp: cpuUs, machines, each, ...durations })
  out.write(`${config.text('output') === 'table' ? lines.join('\n') : json}\n`)
  return exitCode.ok
}
