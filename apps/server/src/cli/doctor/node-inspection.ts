import { clockOffsetMs } from '@caskade/cluster/internal'
import type { Checkup } from '../../admin/checkup.js'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import { failureReason, probeTimeoutMs, tcpExchange } from '../../admin/reach.js'
import type { BucketLimitStats, EvictionStats } from '../../routing/database/node-eviction.js'
import { portsFor } from '../../routing/member/client-ports.js'
import { idOf } from '../../routing/member/slot-map.js'
import { authText, type NodeAccess, urlAt } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'

export type Listener = 'resp' | 'clusterClient' | 'http'
type Member = ClusterReport['nodes'][number]

/** The result of probing one live node for `caskade doctor`. */
export interface NodeInspection {
  readonly member: Member
  /** Whether the TLS addresses were probed instead of the plain ones, so that the password is not sent unencrypted. */
  readonly isTls?: boolean
  /** For each advertised address that does not reach the node from this machine, the reason. */
  readonly failures: Partial<Record<Listener, string>>
  /** The node's report on its own disk, limits and settings. Absent if the node was not reached over HTTP. */
  readonly checkup?: Checkup
  /** How far the node's clock is ahead of this machine's. Absent if the node was not reached over HTTP. */
  readonly clockOffsetMs?: number
  /** The size limit, if the node was reached over HTTP and there is one. */
  readonly eviction?: EvictionStats | undefined
  readonly bucketLimits?: readonly BucketLimitStats[] | undefined
}

/**
 * Probes a node's advertised addresses, and fetches its self-check report (`Checkup`). `isSeed` means that the CLI has
 * already reached this node at `access.url`. That URL is then the fallback if the advertised HTTP address fails.
 */
export async function inspectNode(member: Member, access: NodeAccess, isSeed: boolean): Promise<NodeInspection> {
  const { tls } = access
  const isTls = tls !== undefined
  const ports = portsFor(member, isTls)
  const failures: NodeInspection['failures'] = {}
  const attempt = async <T>(listener: Listener, run: (address: string) => Promise<T>) => {
    try {
      if (ports === undefined) throw new Error(isTls ? 'the node has no TLS ports' : 'the node has only TLS ports')
      const address = ports[listener]
      if (address === undefined)
        throw new Error('the node has not reported its client addresses yet: try again in a moment')
      return await run(address)
    } catch (error) {
      failures[listener] = failureReason(error as Error)
      return undefined
    }
  }
  const atAdvertised = await attempt('http', async (address) => {
    await tcpExchange(address, '', tls)
    return probeHttp({ ...access, url: urlAt(address, tls) }, member)
  })
  const result = atAdvertised ?? (isSeed ? await probeHttp(access, member).catch(() => undefined) : undefined)
  const probeRespAt = (address: string) => probeResp(address, access, member.node, result?.checkup.runId)
  await Promise.all([attempt('resp', probeRespAt), attempt('clusterClient', probeRespAt)])
  return { member, isTls, failures, ...result }
}

async function probeHttp(access: NodeAccess, { node, peers }: Member) {
  using client = new NodeClient({ ...access, timeoutMs: 5 * probeTimeoutMs })
  const request = async (method: 'GET' | 'POST', path: string) =>
    JSON.parse(`${(await client.ask({ method, path })).body}`)
  const checkup: Checkup = await request('POST', '/api/v1/checkup')
  if (checkup.node !== node || (checkup.peers ?? peers) !== peers)
    throw new Error('a different node answers at this address')
  const [localMs, startMs] = [Date.now(), performance.now()]
  const { clockMs, eviction, bucketLimits } = await request('GET', '/api/v1/status')
  return {
    checkup,
    eviction,
    bucketLimits,
    clockOffsetMs: -clockOffsetMs([{ localMs, peerMs: clockMs, roundTripMs: performance.now() - startMs }]),
  }
}

async function probeResp(address: string, access: NodeAccess, node: number, runId = ''): Promise<void> {
  const reply = await tcpExchange(address, `${authText(access)}CLUSTER MYID\r\nINFO server\r\nQUIT\r\n`, access.tls)
  if (reply.includes(idOf({ number: node })) && reply.includes(runId)) return
  throw new Error(/^-([ -~]{1,100})/.exec(reply)?.[1] ?? 'a different node or program answers at this address')
}
