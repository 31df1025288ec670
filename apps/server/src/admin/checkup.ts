import { randomUUID } from 'node:crypto'
import { open, readFile, rm, statfs } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { memoryLimitBytes, type Store } from '@caskade/engine'
import type { NodeConfig } from '../config/node-config.js'
import type { NodeNotes } from '../redis/partition-notes/partition-advice.js'
import type { UserRisk } from '../redis/users/users.js'
import type { TransitWarning } from '../tls/transit-warnings.js'
import type { ClusterView } from './cluster-view.js'
import { failureReason, tcpExchange } from './reach.js'

/** What a node finds out about its machine for `caskade doctor`. */
export interface Checkup {
  node: number
  /** Its address for other nodes, and the `run_id` of its INFO. They tell it from a node of another cluster. */
  peers?: string | undefined
  runId?: string | undefined
  /** The other living nodes to whose address for nodes it cannot connect. */
  unreached: { node: number; reason: string }[]
  /** Why the node serves no client, and what to do. */
  refusal?: string | undefined
  userRisks?: UserRisk[]
  /** What is unsafe about its connections. Earlier releases do not tell. */
  transit?: TransitWarning[]
  /** Absent with one partition, and in earlier releases. */
  partitionNotes?: NodeNotes | undefined
  directory: string
  isEncrypted?: boolean
  dataBytes: number
  freeBytes: number
  fileSystem: 'memory' | 'network' | 'other'
  /** To write and sync 4 KiB, the shortest of three tries. */
  syncMs?: number
  writeFailure?: string | undefined
  /** Absent: there is no limit, or it is not known. */
  openFilesMax?: number | undefined
  maxClients: number
  /** What this process may use. */
  cores: number
  memoryBytes: number
  /** Without mapped files, which the system can drop. */
  usedMemoryBytes: number
}

/** By the types of statfs on Linux: tmpfs, ramfs, NFS, CIFS, SMB2. */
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
  runId?: string,
): Promise<Checkup> {
  const { self = 0, members = [] } = overview ?? {}
  const others = members.filter(({ number, deadForMs }) => number !== self && deadForMs === undefined)
  // Two nodes share one connection, so a wrong address shows only when the other node has to open it.
  const reasons = await Promise.all(others.map(({ address }) => tcpExchange(address, '').then(() => '', failureReason)))
  const { directory } = store
  const { type, bsize, bavail } = await statfs(directory)
  const { diskBytes, writesRefused } = store.stats()
  const limits = await readFile('/proc/self/limits', 'utf8').catch(() => '')
  const { heapTotal, external } = process.memoryUsage()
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
    openFilesMax: Number(/^Max open files +(\d+)/m.exec(limits)?.[1]) || undefined,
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
    // At once, so that a crash leaves no file.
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
