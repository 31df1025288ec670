import { setTimeout as sleep } from 'node:timers/promises'
import type { SlotsReport } from '../../admin/cluster-schema.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import { LeaderClients } from '../leader-clients.js'
import type { HttpRequest, HttpResponse, NodeClient } from '../node-client.js'
import { RedisError } from './redis-connection.js'

/** A request is retried for so long after its first failure. */
const retryTimeoutMs = 60_000
const pauseMsMax = 2000
/** A node may still apply a write so long after it has accepted it: its default request timeout, and 5 s for forwarding. */
export const settleMs = 10_000
/** Of a node or of a load balancer. */
export const transientStatuses: readonly number[] = [408, 500, 502, 503, 504]

class TransientError extends CliError {}

const isTransient = (error: unknown): boolean =>
  error instanceof TransientError ||
  error instanceof ConnectionError ||
  (error instanceof RedisError && /^(?:TRYAGAIN|UNCERTAIN|CLUSTERDOWN|LOADING)/.test(error.message))

/** Throws if the answer has one of `transientStatuses`. */
export function checkResponse(client: NodeClient, response: HttpResponse): HttpResponse {
  if (!transientStatuses.includes(response.status)) return response
  const message = client.refusal(response)
  const isPermanent = response.status === 500 && !message.endsWith('(CASKADE_UNCERTAIN)')
  throw new (isPermanent ? CliError : TransientError)(exitCode.failed, message)
}

/** Retries requests while a cluster changes leaders. Nothing replaces a single node, so its failures end the command. */
export class Failover implements Disposable {
  readonly leaders: LeaderClients
  readonly isCluster: boolean

  constructor(seed: NodeClient, timeoutMs: number, isCluster: boolean) {
    this.leaders = new LeaderClients(seed, timeoutMs)
    this.isCluster = isCluster
  }

  /** Assumes a cluster if the user may not ask. */
  static async of(seed: NodeClient, timeoutMs: number): Promise<Failover> {
    const { status, body } = await seed.ask({
      path: '/api/v1/cluster/slots',
      accept: [403, 404, ...transientStatuses],
    })
    return new Failover(seed, timeoutMs, status !== 200 || (JSON.parse(body.toString()) as SlotsReport).epoch !== 0)
  }

  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    if (!this.isCluster) return attempt()
    void this.leaders.refreshIfDue()
    let deadlineMs: number | undefined
    for (let pauseMs = 100; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      try {
        return await attempt()
      } catch (error) {
        deadlineMs ??= performance.now() + retryTimeoutMs
        if (!isTransient(error) || performance.now() > deadlineMs) throw error
        await sleep(pauseMs)
        await this.leaders.refresh()
        if (this.leaders.isClosed) throw error
      }
    }
  }

  /** With a slot, its leader is asked if that is reachable. */
  read(request: HttpRequest, slot?: number): Promise<HttpResponse> {
    return this.retry(async () => {
      const client = slot === undefined ? this.leaders.fallback : this.leaders.of(slot)
      return checkResponse(
        client,
        await client.ask({ ...request, accept: [...(request.accept ?? []), ...transientStatuses] }),
      )
    })
  }

  [Symbol.dispose](): void {
    this.leaders[Symbol.dispose]()
  }
}
