import { replicationFactorOf } from '../../config/replication-factor.js'
import { bytesText, countOf, countText, durationText } from '../../number-text.js'
import type { Command } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { durationsOf } from './size-durations.js'
import {
  busiestLoadOf,
  type ColdRate,
  cpuUsPerOpAt,
  failuresOf,
  machineRequirements,
  machinesFor,
  nodesMax,
  rateOfHotKey,
  type SmallerMemory,
  scatterOf,
  smallerMemories,
  type Workload,
} from './size-policy.js'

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
    throw new CliError(
      exitCode.usage,
      '--batch and --pipeline both set the number of keys that are sent at once: give only one',
    )
  return {
    pipeline: batch ?? (isHttp && source !== 'flag' ? 1 : pipeline),
    protocol: isHttp ? 'http' : 'redis',
    routing: routing === 'any' ? 'any' : 'leaders',
  }
}

function requestsText({ pipeline, protocol, routing }: Workload): string {
  const [single, several] =
    protocol === 'http'
      ? ['HTTP requests for single keys', `HTTP batches of ${countText(pipeline)} keys with ?atomic=false`]
      : ['Redis commands without a pipeline', `Redis pipelines of ${countText(pipeline)} commands`]
  return `${pipeline === 1 ? single : several}, sent to ${routing === 'any' ? 'any node' : 'the leaders of their keys'}`
}

const percentText = (share: number): string => `${Number((100 * share).toPrecision(share < 0.1 ? 2 : 3))} %`

/** Explains what requests at any node cost in a cluster of this size. */
function forwardingLines(workload: Workload, machines: number, cores: number): string[] {
  const nodes = machines * cores
  if (workload.routing !== 'any' || nodes === 1) return []
  const atLeadersUs = cpuUsPerOpAt({ ...workload, routing: 'leaders' }, machines, cores)
  const growth =
    scatterOf(workload.pipeline, nodes) > 0 ? ', and the more nodes there are, the fewer keys share a message' : ''
  return [
    `On ${nodes} nodes, ${percentText(1 - 1 / nodes)} of the keys are forwarded. ` +
      `Forwarding costs CPU time per message${growth}.`,
    `With clients or a proxy that know the slots (--routing leaders), an operation takes ${atLeadersUs} µs.`,
  ]
}

function hotKeyLines(workload: Workload, machines: number, cores: number): string[] {
  const { hottestShare = 0 } = workload
  if (hottestShare === 0) return ['It assumes that no key is hot. Change that with --hottest-share.']
  const reached = percentText(1 / busiestLoadOf(workload, machines, cores))
  const uniform = machineRequirements({ ...workload, hottestShare: 0 }, machines)
  return [
    `One key gets ${percentText(hottestShare)} of the operations, so these nodes reach ${reached} of their rate under a uniform load.`,
    `Without that key, each machine would need ${countOf(uniform.cores, 'core')}.`,
  ]
}

function smallerMemoryLines(memories: readonly SmallerMemory[]): string[] {
  if (memories.length === 0) return []
  const text = ({ opsPerSecond, readBytesPerSecond }: ColdRate): string =>
    `${countText(Number(opsPerSecond.toPrecision(2)))} (${bytesText(readBytesPerSecond)})`
  return [
    'With less memory, the cluster serves these operations a second, if each disk reads this much a second in 4 KiB blocks:',
    '',
    ...memories.map(
      ({ memoryBytes, uniform, zipf }) =>
        `${bytesText(memoryBytes).padEnd(10)} ${text(uniform)} for uniform keys, ${text(zipf)} for Zipfian ones`,
    ),
    '',
  ]
}

/** Explains why no cluster serves the workload. `machinesWith` sizes another workload for the same flags. */
function tooLargeText(workload: Workload, machinesWith: (workload: Workload) => number | undefined): string {
  const text = `the ${countText(nodesMax)} nodes that a cluster can have are not enough for this, with ${requestsText(workload)}`
  const { hottestShare = 0, opsPerSecond } = workload
  const uniform = { ...workload, hottestShare: 0 }
  const machines = hottestShare > 0 ? machinesWith(uniform) : undefined
  if (machines === undefined) return text
  const rate = rateOfHotKey(workload, machines, machineRequirements(uniform, machines).cores)
  return (
    `${text}: the hottest key gets ${countText(hottestShare * opsPerSecond)} operations a second, and its leader serves about ` +
    `${countText(Number(rate.toPrecision(2)))} with p99 below 10 ms if it does nothing else. Spread that key over several, or cache it in the clients`
  )
}

export const size: Command = async ({ config, out }) => {
  if (!config.has('keys') || !config.has('ops'))
    throw new CliError(exitCode.usage, '--keys (the number of keys) and --ops (operations per second) are required')
  const hottestShare = config.number('hottest-share')
  if (hottestShare > 1)
    throw new CliError(
      exitCode.usage,
      `--hottest-share must be a fraction from 0 to 1, got ${hottestShare}: ` +
        'write 0.05 for a key with 5 % of the operations',
    )
  const workload = {
    keys: config.number('keys'),
    opsPerSecond: config.number('ops'),
    recordBytes: config.number('record-bytes'),
    keyBytes: config.optionalNumber('key-bytes'),
    ...requestsOf(config),
    hottestShare,
    replicas: replicationFactorOf(config.optionalNumber('replicas')),
    kind: config.optionalText('kind') === 'multi-master' ? 'multi-master' : 'strong',
  } as const
  const machine = { cores: config.number('cores'), memoryBytes: config.number('memory-bytes') }
  const machineCount = config.optionalNumber('machine-count')
  if (machineCount !== undefined && machineCount < workload.replicas)
    throw new CliError(
      exitCode.usage,
      `${workload.replicas} replicas need at least ${workload.replicas} machines, but --machine-count is ` +
        `${machineCount}: raise it, or lower --replicas`,
    )
  /** Returns the number of machines, or `undefined` if the load needs too many nodes. */
  const machinesWith = (load: Workload): number | undefined => {
    if (machineCount === undefined) return machinesFor(load, machine)
    return machineCount * machineRequirements(load, machineCount).cores <= nodesMax ? machineCount : undefined
  }
  const machines = machinesWith(workload)
  if (machines === undefined) throw new CliError(exitCode.failed, tooLargeText(workload, machinesWith))
  const seconds = config.number('recopy-after-seconds') || Number.POSITIVE_INFINITY
  const backlog = { seconds, bytesMax: config.number('backlog-bytes-max') }
  const each = machineRequirements({ ...workload, backlog }, machines)
  const cpuUs = cpuUsPerOpAt(workload, machines, each.cores)
  const durations = durationsOf(workload, machines, each.cores)
  const lessMemory = smallerMemories(workload, machines, each.cores)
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
    ...smallerMemoryLines(lessMemory),
    `This is an estimate: ${cpuUs} µs for an operation, with its compactions, follow from benchmarks with 70 % reads and 100-byte values.`,
    `It assumes ${requestsText(workload)}. Change that with --protocol, --batch and --routing.`,
    ...forwardingLines(workload, machines, each.cores),
    ...hotKeyLines(workload, machines, each.cores),
  ]
  const uniformRateShare = Number((1 / busiestLoadOf(workload, machines, each.cores)).toPrecision(2))
  const json = JSON.stringify({
    ...workload,
    cpuUsPerOp: cpuUs,
    uniformRateShare,
    machines,
    each,
    lessMemory,
    ...durations,
  })
  out.write(`${config.text('output') === 'table' ? lines.join('\n') : json}\n`)
  return exitCode.ok
}
