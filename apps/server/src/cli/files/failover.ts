import { setTimeout as sleep } from 'node:timers/promises'
import type { SlotsReport } from '../../admin/cluster-schema.js'
import { LeaderClients } from '../client/leader-clients.js'
import type { HttpRequest, HttpResponse, NodeClient } from '../client/node-client.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import { RedisError } from './redis-connection.js'

/** How long a request is retried after its first failure. */
const retryTimeoutMs = 60_000
const pauseMsMax = 2000
/**
 * How long after accepting a write a node may still apply it: the default request timeout, plus 5 s for forwarding the
 * write to its leader.
 */
export const settleMs = 10_000
/** HTTP statuses with which a node or a load balancer may report a temporary failure. */
export const transientStatuses: readonly number[] = [408, 500, 502, 503, 504]

class TransientError extends CliError {}

const isTransient = (error: unknown): boolean =>
  error instanceof TransientError ||
  error instanceof ConnectionError ||
  (error instanceof RedisError && /^(?:TRYAGAIN|UNCERTAIN|CLUSTERDOWN|LOADING)/.test(error.message))

/**
 * Throws if the response has one of the `transientStatuses`. The error is retryable, except for a 500 other than
 * `CASKADE_UNCERTAIN`.
 */
export function checkResponse(client: NodeClient, response: HttpResponse): HttpResponse {
  if (!transientStatuses.includes(response.status)) return response
  const message = client.refusal(response)
  const isPermanent = response.status === 500 && !message.endsWith('(CASKADE_UNCERTAIN)')
  throw new (isPermanent ? CliError : TransientError)(exitCode.failed, message)
}

/**
 * Retries the requests of an import or export while a cluster changes leaders. It owns the map from hash slots to
 * leaders (`LeaderClients`), and refreshes the map after each transient failure. Requests to a standalone node are not
 * retried, because no other node can take over.
 */
export class Failover implements Disposable {
  readonly leaders: LeaderClients
  readonly isCluster: boolean

  constructor(seed: NodeClient, timeoutMs: number, isCluster: boolean) {
    this.leaders = new LeaderClients(seed, timeoutMs)
    this.isCluster = isCluster
  }

  /** Asks the node whether it belongs to a cluster. Assumes a cluster if the node refuses the request. */
  static async of(seed: NodeClient, timeoutMs: number): Promise<Failover> {
    const { status, body } = await seed.ask({
      path: '/api/v1/cluster/slots',
      accept: [403, ...transientStatuses],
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

  /** Sends a read with retries. Given a slot, it goes to that slot's leader if the leader is reachable. */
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
