import { replicationFactorRefusal } from '@caskade/cluster/internal'
import { slotCount } from '@caskade/engine'
import { checkInteger, describeValue, typeError, unknownOption } from '@caskade/engine/internal'
import type { NodeConfig } from '../config/node-config.js'

/** The node options that the test cluster sets itself, and that users therefore cannot override. */
const reservedSettings = [
  'dataDir',
  'respHost',
  'respPort',
  'clusterClientPort',
  'httpHost',
  'httpPort',
  'peerHost',
  'peerPort',
  'advertise',
  'join',
  'partitions',
  'replicas',
  'defaultBucket',
  'testCluster',
] as const satisfies (keyof NodeConfig)[]

/**
 * The node options that a test may set: those of `startNode`, except for the data directory, listen addresses and
 * cluster layout.
 */
export type TestNodeConfig = Partial<Omit<NodeConfig, (typeof reservedSettings)[number]>>

/** Options of `createTestCluster`. */
export interface TestClusterOptions {
  /**
   * Number of nodes, from 1 to 32. Three nodes tolerate the failure of one.
   * @default 1
   */
  nodes?: number
  /**
   * Number of partitions, a power of two. The server's default of 1024 takes longer to start.
   * @default 16
   */
  partitions?: number
  /**
   * Replication factor: the number of replicas of each partition. It must be 1, 3 or 5.
   * @default 3
   */
  replicas?: number
  /**
   * How the keys without another bucket are replicated, as set by `--default-bucket`.
   * @default 'strong'
   */
  defaultBucket?: 'strong' | 'multi-master'
  /**
   * Options for the nodes, such as `password` or `requestTimeoutMs`, or a function that returns them for each node
   * number, starting at 1. The defaults are those of `startNode`, except that `drainMs` is 500 and each node has its
   * own `machine` name.
   * @default {}
   */
  config?: TestNodeConfig | ((node: number) => TestNodeConfig)
}

const nodesMax = 32

/** Validates the options and fills in the defaults. Throws a `TypeError` or `RangeError` for invalid options. */
export function resolveOptions(options: TestClusterOptions) {
  if (typeof options !== 'object' || options === null)
    throw typeError('the options of createTestCluster', 'an object such as { nodes: 3 }', options)
  const { nodes = 1, partitions = 16, replicas, defaultBucket, config = {}, ...others } = options
  const [other] = Object.keys(others)
  if (other !== undefined)
    throw unknownOption('createTestCluster', other, ['nodes', 'partitions', 'replicas', 'defaultBucket', 'config'])
  checkInteger('nodes', nodes, 1, nodesMax)
  if (!Number.isInteger(partitions) || partitions < 1 || slotCount % partitions !== 0)
    throw new RangeError(`partitions must be a power of two from 1 to ${slotCount}, got ${describeValue(partitions)}`)
  const refusal = replicas === undefined ? undefined : replicationFactorRefusal(replicas)
  if (refusal !== undefined) throw new RangeError(refusal)
  if (![undefined, 'strong', 'multi-master'].includes(defaultBucket))
    throw new RangeError(`defaultBucket must be "strong" or "multi-master", got ${describeValue(defaultBucket)}`)
  const configOf = (node: number): TestNodeConfig => {
    const nodeConfig = typeof config === 'function' ? config(node) : config
    const reserved = reservedSettings.find((name) => name in nodeConfig)
    if (reserved !== undefined) throw new TypeError(`config must not have ${reserved}: a test cluster sets that itself`)
    if (nodeConfig.store === 'bitcask' && nodes > 1)
      throw new RangeError("a test cluster with more than one node must use store: 'lsm', got 'bitcask'")
    return nodeConfig
  }
  return { nodes, partitions, replicas, defaultBucket, configOf }
}
