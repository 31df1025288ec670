import { partitionOfSlot } from '@caskade/cluster'
import type { Bucket, ReplicaCopy, Rule } from '@caskade/cluster/internal/checking'
import {
  type Bucket as ClusterBucket,
  CoordinatedNode,
  type CoordinatedNodeSink,
  createTopology,
  defaultCoordinatedNodeConfig,
  defaultSettings,
  defaultStrongConfig,
  initialConfigs,
  isCollectable,
  type NodeConfig,
  type Resolution,
  storedKey,
  storeErrorCode,
  type Topology,
} from '@caskade/cluster/testing'
import { slotOfKey } from '@caskade/engine'
import { SimulatedServer } from '@caskade/server/simulated'
import { firstCatalog } from '../loads/history-load.js'
import { readSharing } from '../loads/hot-key-load.js'
import { isIndexCommand, runIndexCommand } from '../loads/index-commands.js'
import { runCommand } from '../loads/strong-load.js'
import { mergeUnion } from '../loads/value.js'
import { locationOf, type Plan } from '../plans/plan.js'
import { inPlace } from '../world/command-paths.js'
import { randomStream } from '../world/random-stream.js'
import { requestIdsBegin, wallClockBeginsMs } from '../world/simulated-node.js'
import { nodeIdOf, type World } from '../world/world.js'
import type { MakeCluster } from './cluster-under-test.js'

const resolutionsOf = ({ siblingsMax }: Plan): Record<Rule, Resolution> => ({
  lww: { rule: 'lww' },
  siblings: { rule: 'siblings', siblingsMax },
  union: { rule: 'merge', name: 'union', siblingsMax },
})

export const partitions = 32

function topologyOf(plan: Plan): Topology {
  const { seed, nodes, replicas, strong, conditions, changes } = plan
  const number = (index: number) => (index % nodes) + 1
  const buckets = (conditions?.buckets ?? plan.buckets).map(
    ({ name, rule, n, r, w }, index): ClusterBucket => ({
      name,
      number: index + 1,
      n,
      r,
      w,
      resolution: resolutionsOf(plan)[rule],
    }),
  )
  const { circle = [], ...topology } = createTopology({
    nodes: Array.from({ length: nodes }, (_, index) => ({
      id: nodeIdOf(seed, index),
      ...locationOf(plan.locations, index),
      address: `node${index}`,
    })),
    partitions,
    buckets,
    settings: { ...defaultSettings, replicas },
    protocol: plan.protocol,
  })
  // In zones the placement is the real one.
  const claimOf = (replicaCount: number) =>
    plan.locations !== undefined && replicaCount === replicas
      ? topology.claim
      : Array.from({ length: partitions }, (_, partition) =>
          Array.from({ length: Math.min(replicaCount, nodes) }, (_, i) => number(partition * 7 + i)),
        )
  const claim = claimOf(replicas)
  const owners = strong === undefined ? [] : claimOf(strong.owners)
  const configs =
    strong === undefined
      ? []
      : initialConfigs(conditions?.isLeaderLast ? owners.map((each) => each.toReversed()) : owners)
  // The other seeds begin like an upgraded cluster, which gets its circle with the first change of members.
  const founded = (seed % 4 === 0 || plan.locations !== undefined) && { circle }
  return {
    ...topology,
    ...founded,
    claim,
    target: claim,
    rows: configs,
    ...((changes ? changes.switchesAtMs.length % 2 === 0 : strong?.history) && { catalog: firstCatalog }),
    ...((conditions ?? changes ?? plan.clocks) && {
      prefixes: buckets.map(({ name }) => ({
        prefix: `${name}:`,
        multiMaster: name,
        ttlMs: 0,
        state: 'active',
        since: 1,
      })),
    }),
  }
}

/** The real cluster. Its first nodes start with the same topology. */
export const caskadeCluster: MakeCluster = (plan) => clusterOf(CoordinatedNode, plan)

/** `Node` may have a deliberate bug. */
export function clusterOf(Node: typeof CoordinatedNode, plan: Plan): ReturnType<MakeCluster> {
  const topology = topologyOf(plan)
  const configOf = (index: number) => ({
    ...defaultCoordinatedNodeConfig,
    node: {
      ...defaultCoordinatedNodeConfig.node,
      ...(plan.repair ?? repairConfig(plan)),
      pageRecordsMax: (plan.pageRecordsMax ?? Number.POSITIVE_INFINITY) * (index % 3 === 2 ? 4 : 1),
      packsRequests: plan.unpackedNodes === undefined || (plan.unpackedNodes === 'odd' && index % 2 === 0),
      recopyAfterMs: plan.recopyAfterMs ?? Number.POSITIVE_INFINITY,
      ...plan.changes?.config,
    },
  })
  const pageBytes = randomStream(plan.seed, 'page bytes').pick([40, 64, 200])
  // The smallest cache has room for seven pages.
  const cacheBytes = [0, 8 << 20, 64 << 10, 8 << 20][plan.seed % 4]!
  const leaderPages = randomStream(plan.seed, 'leader pages').pick([40, 150, 2 ** 30])
  const numberOf = ({ name }: Bucket) => topology.buckets.find((bucket) => bucket.name === name)!.number
  return {
    factory: ({ index, identity, address, store, strongDisk, isFirstDisk, sink, random, host }) => {
      const { collections, indexes, history } = plan.strong ?? {}
      const server =
        collections || indexes || history || plan.conditions || plan.changes
          ? new SimulatedServer({
              host,
              store: strongDisk.store,
              partitions,
              pageBytes,
              cacheBytes,
              leaderPages,
              random,
            })
          : undefined
      const runJson = inPlace(runCommand)
      const node: CoordinatedNode = new Node({
        clusterId: identity.clusterId,
        id: identity.id,
        ...locationOf(plan.locations, index),
        address,
        config: configOf(index),
        random,
        store,
        sink: server === undefined ? sink : sinkWith(server, sink),
        seeds: topology.members.map(({ id }) => id),
        // Later nodes must join, and so must a node that has lost its disk.
        ...(index < plan.nodes && isFirstDisk ? { create: topology } : {}),
        health: host.clock && { clock: host.clock, warmupBytesLeft: host.warmupBytesLeft },
        diskSpace: () => strongDisk.space?.(),
        merges: new Map([['union', mergeUnion]]),
        ...(plan.strong === undefined
          ? {}
          : {
              strong: {
                config: { ...defaultStrongConfig, ...plan.strong.config },
                storage: strongDisk.storage,
                // In the other runs, a node that returns needs snapshots, as it does after the backlog was given up.
                backlog: plan.hasHealth === true ? strongDisk.storage.backlog : undefined,
                store: Object.assign(strongDisk.store, { partitions }),
                ...server?.strong,
                readSharing: plan.strong.hasHotKey ? readSharing : undefined,
                runInPlace: (view, command, partition) => {
                  const bytes = command.bytes.subarray(command.start, command.end)
                  if (isIndexCommand(bytes)) return undefined
                  return (server === undefined || isJson(bytes) ? runJson : server.strong.runInPlace)(
                    view,
                    command,
                    partition,
                  )
                },
                run: (view, command, partition) => {
                  if (isIndexCommand(command)) return runIndexCommand(view, command)
                  return server === undefined || isJson(command)
                    ? runCommand(view, command)
                    : server.strong.run(view, command, partition)
                },
              },
            }),
      })
      if (server !== undefined) Object.assign(server.member, { core: node, replicaStore: store })
      return Object.assign(node, { server })
    },
    owners: (world, bucket, key) => replicasOf(world.topology ?? topology, world, bucket, partitionOf(key)),
    copies(world, bucket, key): ReplicaCopy[] {
      const bytes = Buffer.from(key, 'latin1')
      const partition = partitionOf(key)
      const stored = storedKey(numberOf(bucket), bytes)
      return replicasOf(world.topology ?? topology, world, bucket, partition).map((node) => ({
        node,
        key: `${bucket.name}/${key}`,
        ...readable(() => world.nodes[node]!.disk.read(partition, stored), wallClockBeginsMs + world.nowMs),
      }))
    },
  }
}

const sinkWith = (server: SimulatedServer, sink: CoordinatedNodeSink): CoordinatedNodeSink => ({
  ...sink,
  reply: (id, result) => (id > requestIdsBegin ? sink : server.member.requests).reply(id, result),
  changed: (id, result) => server.member.progress.changed(id, result) || sink.changed(id, result),
  adopted(topology) {
    server.adopt(topology)
    sink.adopted?.(topology)
  },
})

const isJson = (command: Uint8Array) => command[0] === 0x7b

export function partitionOf(key: string): number {
  const bytes = Buffer.from(key, 'latin1')
  return partitionOfSlot(slotOfKey(bytes, 0, bytes.length), partitions)
}

function replicasOf(
  { claim, members, buckets }: Topology,
  world: World,
  { name }: Bucket,
  partition: number,
): number[] {
  const { n } = buckets.find((each) => each.name === name)!
  const replicas = claim[partition]!.slice(0, n)
  return replicas.map((replica) => world.nodeOf(members.find(({ number }) => number === replica)!.id).index)
}

/** A deletion counts as no record, because some owners may have collected it already. */
function readable(read: () => Uint8Array | undefined, nowMs: number): Pick<ReplicaCopy, 'record' | 'damaged'> {
  try {
    const record = read()
    const isNothing = record === undefined || isCollectable(record, nowMs)
    return { record: isNothing ? undefined : Buffer.from(record).toString('hex') }
  } catch (error) {
    if (storeErrorCode(error) === undefined) throw error
    return { record: undefined, damaged: true }
  }
}

/**
 * How often repair runs, drawn from the seed. It is off in half of the runs, and frequent in the others, so that it
 * happens at the same time as everything else.
 */
function repairConfig({ seed, conditions }: Plan): Pick<NodeConfig, 'repairIntervalMs' | 'tombstoneGraceMs'> {
  const random = randomStream(seed, 'repair')
  return {
    repairIntervalMs: random.chance(0.5) ? Number.POSITIVE_INFINITY : random.pick([2000, 4000, 8000]),
    // The grace period also keeps a leader's stamps above a fence in the future, as another replica has advanced it.
    tombstoneGraceMs: Math.max(random.pick([0, 200, 1000, 4000]), conditions === undefined ? 0 : 200),
  }
}
