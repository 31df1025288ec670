import { setTimeout as delay } from 'node:timers/promises'
import { partitionOfSlot } from '@caskade/cluster'
import { slotCount, slotOfKey } from '@caskade/engine'
import { leaderPortsAt } from '../cluster/measured-cluster.js'
import { Connection } from './connection.js'
import { inLockstep } from './lockstep.js'
import { ProbedNode, password, portsOfNode } from './probed-node.js'
import { type Exchange, get, login, set, setPadding } from './requests.js'
import type { SetupName } from './rows.js'

const fillDepth = 200
const partitions = 1024
/** How long nodes are left alone before they pause, to finish their background work. */
const quietMs = 1000

/** Paused nodes with their records. */
export interface Setup extends AsyncDisposable {
  /** The first node gets the requests. */
  readonly nodes: readonly ProbedNode[]
  /** For each node, the keys that it leads. */
  readonly keysByNode: readonly (readonly string[])[]
}

/** `server`: the directory of a built server package. */
export async function startSetup(server: string, name: SetupName, keyCount: number): Promise<Setup> {
  const keys = Array.from({ length: keyCount }, (_, number) => `key:${String(number).padStart(8, '0')}`)
  const isCluster = name === 'strong' || name === 'lww'
  const ports = await Promise.all(Array.from({ length: isCluster ? 3 : 1 }, portsOfNode))
  const peers = ports.map(({ peer }) => `127.0.0.1:${peer}`)
  const flags = isCluster ? ['--join', peers.join(), '--partitions', `${partitions}`] : []
  const started = ports.map((own, i) => new ProbedNode(server, own, ['--machine', `n${i + 1}`, ...flags]))
  const dispose = async (): Promise<void> =>
    void (await Promise.all(started.map((node) => node[Symbol.asyncDispose]())))
  try {
    await Promise.all(started.map((node) => node.ready()))
    if (isCluster) await untilBalanced(started)
    if (name === 'tables') await fillTables(started[0]!, keys)
    else await enlargeMemtables(started[0]!)
    // Strong keys have a bucket beside them, so that each request has to look its key up.
    if (isCluster) await createBucket(started, name === 'lww' ? 'key:' : 'other:')
    // While flushes are behind, a write waits for a timer, which a paused node never runs.
    const stores = isCluster ? 2 : 1
    for (const node of started) await node.until(async () => (await node.memtables()) === stores)
    await (isCluster ? untilBalanced(started) : delay(quietMs))
    await Promise.all(started.map((node) => node.pause()))
    const placed = isCluster ? await placementOf(started, keys) : { nodes: started, keysByNode: [keys] }
    const run = (reply: Promise<void>): Promise<void> => inLockstep(placed.nodes, reply)
    if (name !== 'tables') await forAllKeys(placed.nodes[0]!, keys, set, run)
    // A node prepares a partition at its first use, but only one in each turn of its event loop. In a bucket, the first
    // write builds the hash tree of one replica, and the second those of the others.
    const passes = { memtable: 0, tables: 0, strong: 1, lww: 2 }[name]
    for (let i = 0; i < passes; i++) await forAllKeys(placed.nodes[0]!, onePerPartition(keys), set, run, 1)
    // The first read of a record verifies its checksum.
    await forAllKeys(placed.nodes[0]!, keys, get, run)
    return { ...placed, [Symbol.asyncDispose]: dispose }
  } catch (error) {
    await dispose()
    throw error
  }
}

const slotOf = (key: string): number => slotOfKey(Buffer.from(key), 0, key.length)

const onePerPartition = (keys: readonly string[]): string[] => [
  ...new Map(keys.map((key) => [partitionOfSlot(slotOf(key), partitions), key])).values(),
]

async function forAllKeys(
  node: ProbedNode,
  keys: readonly string[],
  exchangeOf: (keys: readonly string[]) => Exchange,
  run: (reply: Promise<void>) => Promise<void>,
  depth = fillDepth,
): Promise<void> {
  using connection = await Connection.open(node.ports.resp)
  await run(connection.send(login))
  for (let start = 0; start < keys.length; start += depth)
    await run(connection.send(exchangeOf(keys.slice(start, start + depth))))
}

/**
 * The first memtables of a store have 1, 4 and 16 MiB. This fills two of them, so that the third takes all later writes,
 * and no row contains a flush.
 */
async function enlargeMemtables(node: ProbedNode): Promise<void> {
  const keys = Array.from({ length: 88 }, (_, number) => `padding:${number}`)
  const pad = ([key]: readonly string[]): Exchange => setPadding(key!, 64 << 10)
  await forAllKeys(node, keys, pad, (reply) => reply, 1)
}

async function fillTables(node: ProbedNode, keys: readonly string[]): Promise<void> {
  await forAllKeys(node, keys, set, (reply) => reply)
  const path = `cluster/compaction?node=${(await node.api<{ node: number }>('GET', 'cluster')).node}`
  const compaction = (method: string) => node.api<{ state: string; failure?: string }>(method, path)
  await compaction('POST')
  await node.until(async () => {
    const { state, failure } = await compaction('GET')
    if (state === 'failed') throw new Error(`the compaction has failed: ${failure}`)
    return state === 'done'
  })
}

/** For each slot, the node that leads it according to `asked`. */
async function leadersOfSlots(nodes: readonly ProbedNode[], asked: ProbedNode): Promise<(ProbedNode | undefined)[]> {
  return Array.from(await leaderPortsAt(asked.ports.resp, password), (port) =>
    nodes.find(({ ports }) => ports.resp === port || ports['cluster-client'] === port),
  )
}

/** Waits until all nodes have reported for a while that each partition is complete and each node leads its share. */
async function untilBalanced(nodes: readonly ProbedNode[]): Promise<void> {
  const isBalancedFor = async (asked: ProbedNode): Promise<boolean> => {
    const report = await asked.api<{ withoutLeader: number; fewestCopies: number }>('GET', 'cluster')
    if (report.withoutLeader > 0 || report.fewestCopies < nodes.length) return false
    const leaders = await leadersOfSlots(nodes, asked)
    return nodes.every((node) => leaders.filter((each) => each === node).length > (0.99 * slotCount) / nodes.length)
  }
  let sinceMs = performance.now()
  await nodes[0]!.until(async () => {
    // A node refuses requests until it has joined.
    const verdicts = await Promise.all(nodes.map((node) => isBalancedFor(node).catch(() => false)))
    if (verdicts.includes(false)) sinceMs = performance.now()
    return performance.now() - sinceMs > quietMs
  })
}

async function createBucket(nodes: readonly ProbedNode[], prefix: string): Promise<void> {
  await nodes[0]!.api('PUT', `buckets/${prefix}`, { kind: 'multi-master', n: 3, r: 2, w: 2, rule: 'lww' })
  for (const node of nodes)
    await node.until(async () => (await node.api<{ state: string }>('GET', `buckets/${prefix}`)).state === 'active')
}

/** Orders the paused nodes by the first slot that each leads, because their order of joining differs between runs. */
async function placementOf(
  started: readonly ProbedNode[],
  keys: readonly string[],
): Promise<Pick<Setup, 'nodes' | 'keysByNode'>> {
  const leaders = await inLockstep(started, leadersOfSlots(started, started[0]!))
  const nodes = started.toSorted((a, b) => leaders.indexOf(a) - leaders.indexOf(b))
  return { nodes, keysByNode: nodes.map((node) => keys.filter((key) => leaders[slotOf(key)] === node)) }
}
