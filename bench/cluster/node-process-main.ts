// A node of the measured cluster. Its parent asks over the IPC channel for what no client can see.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { pathToFileURL } from 'node:url'
import { residentBytes } from '../runner/usage.js'
import type { DirectWrites } from './direct-writes.js'
import { type FirstTopology, type FounderInfo, fixLeaders } from './fixed-cluster.js'

// `program`: the directory of the compiled server, which may be that of another release.
const [program, options, peerPort] = process.argv.slice(2)
const load = (...paths: string[]) =>
  import(pathToFileURL(paths.map((path) => `${program}/${path}`).find(existsSync)!).href)
const { startNode }: typeof import('@caskade/server') = await load('index.js')
const { adaptHeapGrowth, prepareServerProcess = adaptHeapGrowth } = await load(
  'cli/server/server-process.js',
  'cli/server-process.js',
  'cli/heap-growth.js',
  'heap-growth.js',
)
// What `caskade server` does with its defaults, but on free ports.
prepareServerProcess()
const node = await startNode({ ...JSON.parse(options!), respPort: 0, httpPort: 0, peerPort: Number(peerPort) })

export interface NodeStats {
  /** Time of all threads. */
  cpuUs: number
  mainThreadUs: number
  rssBytes: number
  /** The part of that which is not mapped files. */
  anonymousBytes: number
  /** Each partition has all its copies, and no change is under way. */
  isSettled: boolean
  framesSent: number
  bytesSent: number
  damagedPartitions: number
  member: number
  /** Present until the node has a topology. */
  founder: FounderInfo | undefined
  /** By partition: the member that leads it. */
  leaders: readonly number[]
  /** Partitions whose commands it runs now. */
  leads: number
  /** Rises by one with each record that its store writes. */
  sequence: number
  compactions: number
  /** Tables and the capacity of the memtables. */
  diskBytes: number
  /** Of the statistics of its store. */
  details: Readonly<Record<string, number>>
}

export interface Order {
  profile?: string | undefined
  /** See `ownedRecords`. */
  fill?: { keys: number; version: number }
  write?: DirectWrites
  /** A member that is dead. */
  remove?: number
  flush?: boolean
  /** Verifies the files of the store, up to the first damaged one. */
  findDamage?: boolean
  /** Makes a founder a member of this cluster, whose leaders never change. */
  begin?: FirstTopology
  close?: boolean
  /** The reply's `details` also cover a member's second store, which holds the multi-master buckets. */
  bothStores?: boolean
}

let session: Session | undefined
/** Starts a profile, or ends it and writes it to this path. */
async function toggleProfile(path: string): Promise<void> {
  if (session === undefined) {
    session = new Session()
    session.connect()
    await session.post('Profiler.enable')
    await session.post('Profiler.start')
  } else {
    const { profile } = await session.post('Profiler.stop')
    writeFileSync(path, JSON.stringify(profile))
    session.disconnect()
    session = undefined
  }
}

function stats(bothStores = false): NodeStats {
  const topology = node.partitions?.node.topology
  const { user, system } = process.cpuUsage()
  const { sequence, details, diskBytes } = node.store.stats()
  const isSettled = topology?.rows.every(([partitionConfig, later], partition) => {
    const { settled, owners } = partitionConfig!
    return (
      !later &&
      settled &&
      owners.length === topology.settings.replicas &&
      owners.every((replica) => topology.target[partition]!.includes(replica))
    )
  })
  return {
    cpuUs: user + system,
    mainThreadUs: Number.parseInt(readFileSync('/proc/self/schedstat', 'latin1'), 10) / 1000,
    rssBytes: process.memoryUsage.rss(),
    anonymousBytes: residentBytes().anonymous,
    isSettled: isSettled === true && topology!.moves.length === 0,
    framesSent: node.partitions?.node.framesSent ?? 0,
    bytesSent: node.partitions?.node.bytesSent ?? 0,
    damagedPartitions: node.partitions?.node.files?.damage.partitions ?? 0,
    leads: topology?.rows.filter((_, partition) => node.partitions!.node.strong?.status(partition)?.leads).length ?? 0,
    member: node.partitions?.node.strong?.self ?? 0,
    founder: topology === undefined ? node.partitions?.node.founder : undefined,
    leaders: topology?.rows.map((configs) => configs.at(-1)!.leader) ?? [],
    sequence,
    // Older releases have no `files.stats`.
    details: (bothStores && node.partitions?.node.files?.stats?.().details) || details,
    diskBytes,
    compactions: details['lsm.compactions']!,
  }
}

async function fillStore(keys: number, version: number): Promise<void> {
  const { ownedRecords } = await import('./scale-records.js')
  const { member } = stats()
  const isOwned = node.partitions?.node.topology?.target.map((owners) => owners.includes(member)) ?? [true]
  await node.store.ingest(ownedRecords(keys, isOwned, version))
}

async function removeMember(member: number): Promise<void> {
  const result = await node.partitions!.node.change({ type: 'remove', member }, 60_000)
  if (result.status !== 'ok') throw new Error(result.message)
}

process.on('message', async ({ profile, fill, write, remove, flush, findDamage, begin, close, bothStores }: Order) => {
  if (close) await node.close().then(() => process.exit())
  if (begin !== undefined) await fixLeaders(program!).then(() => node.partitions!.node.founder.begin(...begin))
  if (flush) await node.store.flush()
  if (findDamage) for await (const { damage } of node.store.healing!.checkFiles()) if (damage !== undefined) break
  if (fill !== undefined) await fillStore(fill.keys, fill.version)
  if (write !== undefined) await (await import('./direct-writes.js')).writeDirectly(node.store, write)
  if (remove !== undefined) await removeMember(remove)
  if (profile !== undefined) await toggleProfile(profile)
  process.send!(stats(bothStores))
})
process.on('disconnect', () => process.exit())
process.send!({
  resp: node.resp.port,
  clusterClient: node.clusterClientPort,
  http: node.http.port,
  peers: node.peers!.port,
})
