import { randomUUID } from 'node:crypto'
import { open, readFile, rm, statfs } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import { memoryLimitBytes, type Store } from '@caskade/engine'
import type { NodeConfig } from '../config/node-config.js'
import type { ConnectionStats } from '../connections/connection-budget.js'
import type { NodeNotes } from '../redis/partition-notes/partition-advice.js'
import type { UserRisk } from '../redis/users/users.js'
import type { TransitWarning } from '../tls/transit-warnings.js'
import type { ClusterView } from './cluster-view.js'
import { failureReason, tcpExchange } from './reach.js'

/** A node's measurements of its machine, disk and peer connectivity, for `caskade doctor`. */
export interface Checkup {
  node: number
  /**
   * The node's peer address. Together with `runId` (the `run_id` in `INFO`), it distinguishes the node from a node of
   * another cluster.
   */
  peers?: string | undefined
  runId?: string | undefined
  /** Live peers to whose peer address this node cannot connect. */
  unreached: { node: number; reason: string }[]
  /** The reason why the node refuses all clients, with advice. Absent if it serves them. */
  refusal?: string | undefined
  /** Why the node refuses data requests, as during a restore, with advice. */
  closure?: string | undefined
  userRisks?: UserRisk[]
  /** Warnings about unsafe connection settings. */
  transit?: TransitWarning[]
  /**
   * The client usage patterns that this node has seen and that a cluster with several partitions would reject or run
   * slowly. Absent if the node can never have several partitions.
   */
  partitionNotes?: NodeNotes | undefined
  directory: string
  isEncrypted?: boolean
  dataBytes: number
  freeBytes: number
  fileSystem: 'memory' | 'network' | 'other'
  /** Time to write and fsync 4 KiB, as the best of three tries. */
  syncMs?: number
  writeFailure?: string | undefined
  /** The process's open-file limit. Absent if it is unlimited or unknown. */
  openFilesMax?: number | undefined
  maxClients: number
  /**
   * The connections on all client ports, the most that the open-file limit allows, and the files that the node uses for
   * itself. Absent without such a limit.
   */
  connections?: { open: number; max: number; ownFiles: number } | undefined
  /** Number of CPU cores available to this process. `memoryBytes` is its memory limit. */
  cores: number
  memoryBytes: number
  /** Memory in use by the process, excluding mapped files, which the kernel can evict. */
  usedMemoryBytes: number
}

/** File system kinds by Linux `statfs` magic number, in hex: tmpfs, ramfs, NFS, CIFS and SMB2. */
const fileSystems: Record<string, Checkup['fileSystem']> = {
  '1021994': 'memory',
  '858458f6': 'memory',
  '6969': 'network',
  ff534d42: 'network',
  fe534d42: 'network',
}

export async function checkup(
  config: NodeConfig,
  store: Pick<Store, 'directory' | 'stats'>,
  { overview }: ClusterView,
  { open: connections, share }: ConnectionStats,
  runId?: string,
): Promise<Checkup> {
  const { self = 0, members = [] } = overview ?? {}
  const others = members.filter(({ number, deadForMs }) => number !== self && deadForMs === undefined)
  // Open a test connection to each peer's address. Two nodes share one connection, which either of them may open. A
  // peer's wrong address would therefore go unnoticed for as long as that peer is the one that connects.
  const reasons = await Promise.all(others.map(({ address }) => tcpExchange(address, '').then(() => '', failureReason)))
  const { directory } = store
  const { type, bsize, bavail } = await statfs(directory)
  const { diskBytes, writesRefused } = store.stats()
  const isLimited = share.limit < Infinity
  const { total_heap_size: heapTotal, external_memory: external } = getHeapStatistics()
  const status = await readFile('/proc/self/status', 'utf8').catch(() => '')
  return {
    node: self,
    peers: members.find(({ number }) => number === self)?.address,
    runId,
    unreached: others.map(({ number }, i) => ({ node: number, reason: reasons[i]! })).filter(({ reason }) => reason),
    directory,
    isEncrypted: config.encryption !== undefined,
    dataBytes: diskBytes,
    freeBytes: bsize * bavail,
    fileSystem: fileSystems[type.toString(16)] ?? 'other',
    writeFailure: writesRefused,
    ...(await timeSync(directory).catch((error: Error) => ({ writeFailure: failureReason(error) }))),
    openFilesMax: isLimited ? share.limit : undefined,
    connections: isLimited ? { open: connections, max: share.clients, ownFiles: share.ownFiles } : undefined,
    maxClients: config.maxClients,
    cores: availableParallelism(),
    memoryBytes: memoryLimitBytes(),
    usedMemoryBytes: 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]) || heapTotal + external,
  }
}

async function timeSync(directory: string): Promise<{ syncMs: number }> {
  const path = join(directory, `checkup-${randomUUID()}`)
  const file = await open(path, 'wx')
  try {
    // Unlink the file immediately, so that a crash does not leave it behind.
    await rm(path)
    let syncMs = Number.POSITIVE_INFINITY
    for (let i = 0; i < 3; i++) {
      const startMs = performance.now()
      await file.write(Buffer.alloc(4096))
      await file.datasync()
      syncMs = Math.min(syncMs, performance.now() - startMs)
    }
    return { syncMs }
  } finally {
    await file.close()
  }
}
