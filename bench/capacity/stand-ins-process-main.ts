// All peers of the measured node: real nodes with sockets, heartbeats and gossip, whose replication a `StandIn` replaces.
// It sends its parent the first topology, and a second message when the load may begin. A message from the parent
// makes one stand-in fall behind.

import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { StrongMessage } from '@caskade/cluster/testing'
import type { NodeConfig } from '@caskade/server'
import { clusterModule, type FirstTopology, type FounderInfo, fixLeaders } from '../cluster/fixed-cluster.js'
import { keysIn } from '../cluster/scale-records.js'
import { StandIn } from './stand-in.js'

export interface StandInsOptions {
  program: string
  founder: FounderInfo
  configs: NodeConfig[]
  keys: number
}

const { program, founder, configs, keys }: StandInsOptions = JSON.parse(process.argv[2]!)
/** Member number of the measured node. */
const measured = 1
const ofServer = (path: string) => import(pathToFileURL(`${program}/${path}.js`).href)
const ofCluster = (path: string) => import(clusterModule(program, path))
const { startNode }: typeof import('@caskade/server') = await ofServer('index')
const { foundTogether }: typeof import('@caskade/cluster/internal') = await ofCluster('runtime/founding')
process.on('disconnect', () => process.exit())
;(await ofServer('cli/server/server-process')).prepareServerProcess()
await fixLeaders(program)

const nodes = await Promise.all(configs.map(async (config) => (await startNode(config)).partitions!.node))
const first = await new Promise<FirstTopology>((resolve) => {
  const begin = async (...args: FirstTopology): Promise<void> => resolve(args)
  const founders = [founder, ...nodes.map((node) => node.founder)].map((each) => ({ ...each, begin }))
  void foundTogether(founders, configs[0]!.partitions!)
})
const rows = first[1].rows.map(([partitionConfig]) => partitionConfig!)
const nodeOf = (member: number) => nodes[member - measured - 1]
const peersIn = (members: number[]): number[] => [...new Set(members)].filter((member) => member !== measured)
const followers = peersIn(rows.flatMap(({ leader, owners }) => (leader === measured ? owners : [])))
const leaders = peersIn(rows.flatMap(({ leader, owners }) => (owners.includes(measured) ? leader : [])))
// This takes seconds, so it comes before the heartbeats begin.
const ledKeys = new Map(
  leaders.map((member) => [
    member,
    keysIn(
      keys,
      rows.map((partitionConfig) => partitionConfig.leader === member && partitionConfig.owners.includes(measured)),
    ),
  ]),
)
process.send!(first)
await Promise.all(nodes.map((node) => node.founder.begin(...first)))

function isReplicated({ leader, owners }: (typeof rows)[number], partition: number): boolean {
  if (leader === measured)
    return peersIn([...owners]).every((replica) => nodeOf(replica)!.strong?.status(partition)?.applied)
  return nodeOf(leader)!.strong?.copies(partition, 0)?.followers.length === owners.length - 1
}
while (!rows.every(isReplicated)) await delay(100)
// Followers take blocks once they have synced the first entry of the term.
await delay(1500)

const lastEntries = rows.map(({ term, leader }, p) => ({
  term,
  number: nodeOf(leader)?.strong?.status(p)?.applied ?? 0,
}))
const format = await ofCluster('strong/journal/block-format')
const standIns: StandIn[] = []
for (const node of nodes) {
  const { self } = node.strong!
  const { wake } = node as unknown as { wake: () => void }
  standIns[self] = new StandIn({ keys: ledKeys.get(self) ?? new Int32Array(), lastEntries, format, wake })
}
const spareLeaders = leaders.filter((member) => !followers.includes(member))
for (const member of followers)
  if (!leaders.includes(member)) standIns[member]!.mirror = standIns[spareLeaders.pop() ?? leaders[0]!]!

/** The stand-in of the node that is running. */
let current: StandIn
const partitions = (await ofCluster('strong/partitions/strong-partitions')).StrongPartitions.prototype
const journals = (await ofCluster('strong/journal/strong-node')).StrongNode.prototype
const queues = (await ofCluster('strong/journal/message-queues')).MessageQueues.prototype
for (const name of ['receive', 'tick']) {
  const original = partitions[name]
  partitions[name] = function (...args: unknown[]): void {
    current = standIns[this.self]!
    original.apply(this, args)
  }
}
const [{ receive }, { flush }] = [journals, queues]
journals.receive = function (from: number, messages: StrongMessage[], now: unknown): void {
  receive.call(this, from, from === measured ? messages.filter((message) => !current.take(message)) : messages, now)
}
queues.flush = function (): boolean {
  for (const message of current.outbox.splice(0)) this.add(measured, message)
  return flush.call(this)
}
process.on('message', () => {
  standIns[followers[0]!]!.isBehind = true
})
process.send!({ peers: peersIn([...followers, ...leaders]).length })
