import { setTimeout as sleep } from 'node:timers/promises'
import { CaskadeError, type ErrorCode } from '@caskade/engine'
import { hasCode, unavailable } from './errors.js'
import type { Argument, Reply } from './resp.js'

/** The disk space of one node. */
export interface NodeDiskUsage {
  /** The node's number. A standalone node has the number 1. */
  node: number
  /** Disk space of the node's data directory in bytes, as `du` shows it. */
  diskBytes: number
  /** An estimate of the part of `diskBytes` that current records take. */
  liveBytes: number
}

/** The disk space of a server, or of all nodes of a cluster. A record counts once for each of its replicas. */
export interface ServerDiskUsage {
  /** The sum of `diskBytes` over all nodes. */
  diskBytes: number
  /** The sum of `liveBytes` over all nodes. */
  liveBytes: number
  /** The figures of each node. */
  nodes: NodeDiskUsage[]
}

/** Sends a command to any node. The command may be retried, so it must be idempotent. */
type SendCommand = (args: readonly Argument[]) => Promise<Reply>

/** The reply to CASKADE.COMPACT START and STATUS. */
interface CompactionReport {
  readonly state: 'running' | 'done' | 'failed'
  readonly failure?: string
  readonly failureCode?: ErrorCode
}

const firstPollMs = 10
const pollMsMax = 250

/** The errors of a request that concern one node, so that the others can still be compacted. */
const nodeErrors: readonly ErrorCode[] = ['CASKADE_UNAVAILABLE', 'CASKADE_BAD_REQUEST']

async function requestJson<T>(send: SendCommand, ...args: Argument[]): Promise<T> {
  return JSON.parse(String(await send(args)))
}

export const requestDiskUsage = (send: SendCommand): Promise<ServerDiskUsage> => requestJson(send, 'CASKADE.DISKUSAGE')

/**
 * Compacts the nodes one at a time, so that each partition keeps a quorum of replicas that no compaction slows. A node
 * that fails does not keep the later ones from being compacted.
 */
export async function compactNodes(send: SendCommand): Promise<void> {
  const failures: { node: number; error: CaskadeError }[] = []
  for (const node of await requestJson<number[]>(send, 'CASKADE.COMPACT', 'NODES')) {
    const error = await compactNode(send, node).catch((error: unknown) => {
      if (!nodeErrors.some((code) => hasCode(error, code))) throw error
      return error as CaskadeError
    })
    if (error !== undefined) failures.push({ node, error })
  }
  const cause = failures[0]?.error
  if (cause === undefined) return
  const reasons = failures.map(({ node, error }) => `node ${node} could not be compacted: ${error.message}`)
  throw new CaskadeError(cause.code, reasons.join('; '), { cause })
}

/** Compacts one node, and resolves to the reason if its compaction has failed. */
async function compactNode(send: SendCommand, node: number): Promise<CaskadeError | undefined> {
  // START joins a running compaction, which may have begun before the caller's last writes. So let that one end first.
  await pollToEnd(send, 'STATUS', node)
  const report = await pollToEnd(send, 'START', node)
  if (report === undefined) return unavailable('the node restarted during its compaction')
  if (report.state === 'done') return undefined
  const { failureCode = 'CASKADE_IO', failure = '' } = report
  // To the caller, `CASKADE_CLOSED` would mean that its own client is closed.
  const hasStopped = failureCode === 'CASKADE_CLOSED' || failureCode === 'CASKADE_ABORTED'
  return hasStopped ? unavailable(`the compaction has stopped: ${failure}`) : new CaskadeError(failureCode, failure)
}

/** Resolves to the report of the node's compaction once none runs, or to `undefined` if it has begun none. */
async function pollToEnd(
  send: SendCommand,
  first: 'START' | 'STATUS',
  node: number,
): Promise<CompactionReport | undefined> {
  const request = (subcommand: string): Promise<CompactionReport | undefined> =>
    requestJson<CompactionReport>(send, 'CASKADE.COMPACT', subcommand, node).catch((error: unknown) => {
      if (!hasCode(error, 'CASKADE_NOT_FOUND' as ErrorCode)) throw error
      return undefined
    })
  let report = await request(first)
  for (let pollMs = firstPollMs; report?.state === 'running'; pollMs = Math.min(2 * pollMs, pollMsMax)) {
    await sleep(pollMs)
    report = await request('STATUS')
  }
  return report
}
