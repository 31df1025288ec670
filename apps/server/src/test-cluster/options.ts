import { replicationFactorRefusal } from '@caskade/cluster/internal'
import { slotCount } from '@caskade/engine'
import type { NodeConfig } from '../config/node-config.js'

/** The cluster chooses these for each node. */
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
  'testCluster',
] as const satisfies (keyof NodeConfig)[]

export type TestNodeConfig = Partial<Omit<NodeConfig, (typeof reservedSettings)[number]>>

export interface TestClusterOptions {
  /** Default 1. With 3, one may fail. */
  nodes?: number
  /** A power of two. Default 16; a server has 1024, which takes longer to start. */
  partitions?: number
  /** The replication factor: 1, 3 or 5. Default 3. */
  replicas?: number
  /** Settings of the nodes, such as `password` or `requestTimeoutMs`. A function gets the number of each node. */
  config?: TestNodeConfig | ((node: number) => TestNodeConfig)
}

const nodesMax = 32

/** Adds the defaults. Throws a `TypeError` or `RangeError` for wrong options. */
export function resolveOptions(options: TestClusterOptions) {
  if (typeof options !== 'object' || options === null)
    throw new TypeError(`the options of createTestCluster are an object such as { nodes: 3 }, not ${options}`)
  const { nodes = 1, partitions = 16, replicas, config = {}, ...others } = options
  const [other] = Object.keys(others)
  if (other !== undefined)
    throw new TypeError(`createTestCluster has no option "${other}"; it has nodes, partitions, replicas and config`)
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > nodesMax)
    throw new RangeError(`nodes is a whole number from 1 to ${nodesMax}, not ${nodes}`)
  if (!Number.isInteger(partitions) || partitions < 1 || slotCount % partitions !== 0)
    throw new RangeError(`partitions is a power of two from 1 to ${slotCount}, not ${partitions}`)
  const refusal = replicas === undefined ? undefined : replicationFactorRefusal(replicas)
  if (refusal !== undefined) throw new RangeError(refusal)
  const configOf = (node: number): TestNodeConfig => {
    const nodeConfig = typeof config === 'function' ? config(node) : config
    const reserved = reservedSettings.find((name) => name in nodeConfig)
    if (reserved !== undefined) throw new TypeError(`config cannot have ${reserved}: a test cluster sets that itself`)
    if (nodeConfig.store === 'bitcask' && nodes > 1)
      throw new RangeError('several nodes need the store lsm, not bitcask')
    return nodeConfig
  }
  return { nodes, partitions, replicas, configOf }
}
