/** Upper bounds of the request latency buckets, in seconds. */
export const requestSecondsBounds = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5] as const

export interface RouteCounter {
  method: string
  route: string
  status: number
  count: number
  seconds: number
  /** Requests in each bucket, not cumulative. */
  buckets: number[]
}

/**
 * The reason why the fast path that parses requests straight from the socket left a request to node:http. See
 * docs/reference/metrics.md.
 */
export type DelegationReason = 'route' | 'checks' | 'syntax' | 'size' | 'pipelined' | 'slow' | 'fallback'

/** Request and connection counters of the HTTP port. They are plain numbers, which the metrics read on each scrape. */
export class HttpCounters {
  readonly routes = new Map<string, RouteCounter>()
  /** The counters of `routes`, indexed by route alone, so that counting a request does not allocate a key string. */
  readonly #byRoute = new Map<string, RouteCounter[]>()
  /** Connections dropped on accept because the connection limit was reached. */
  connectionsDropped = 0
  /**
   * Requests that were malformed, had oversized headers, or did not arrive in time, and socket errors other than a
   * connection reset.
   */
  clientErrors = 0
  /** Requests that were parsed and served straight from the socket, bypassing node:http. */
  directRequests = 0
  /** Those of `directRequests` that repeated a known head, and so bypassed llhttp too. */
  repeatedHeads = 0
  readonly delegations: Record<DelegationReason, number> = {
    route: 0,
    checks: 0,
    syntax: 0,
    size: 0,
    pipelined: 0,
    slow: 0,
    fallback: 0,
  }

  add(method: string, route: string, status: number, seconds: number): void {
    const counter = this.#counterOf(method, route, status)
    counter.count++
    counter.seconds += seconds
    const bucket = requestSecondsBounds.findIndex((bound) => seconds <= bound)
    if (bucket !== -1) counter.buckets[bucket]!++
  }

  #counterOf(method: string, route: string, status: number): RouteCounter {
    const counters = this.#byRoute.get(route) ?? []
    for (const existing of counters) if (existing.status === status && existing.method === method) return existing
    const counter = { method, route, status, count: 0, seconds: 0, buckets: requestSecondsBounds.map(() => 0) }
    this.#byRoute.set(route, [...counters, counter])
    this.routes.set(`${method} ${route} ${status}`, counter)
    return counter
  }
}
