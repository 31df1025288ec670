/** Timeouts and size limits of a node's HTTP ports. */
export interface HttpLimits {
  /**
   * Maximum time to receive a request's headers, in milliseconds.
   * @default 10_000
   */
  headersTimeoutMs: number
  /**
   * Maximum time to receive an entire request, including its body, in milliseconds.
   * @default 30_000
   */
  requestTimeoutMs: number
  /**
   * Interval at which `headersTimeoutMs` and `requestTimeoutMs` are checked, in milliseconds.
   * @default 1000
   */
  checkIntervalMs: number
  /**
   * Time without any traffic after which a connection is closed, in milliseconds.
   * @default 60_000
   */
  idleTimeoutMs: number
  /**
   * Maximum number of connections per HTTP port.
   * @default the node's `maxClients`
   */
  connectionsMax: number
  /**
   * Maximum bytes of request bodies in memory, across all connections. Responses have a separate budget of the same
   * size. The limit is raised to at least twice the largest allowed body.
   * @default 256 MiB, or less under a memory limit below 2 GiB
   */
  bytesInFlightMax: number
  /**
   * Maximum duration of a lingering close, in milliseconds. After rejecting a request, the node discards further input
   * before it closes the connection, so that the client still receives the response.
   * @default 30_000
   */
  lingerMs: number
  /**
   * Time without further input after which the node closes a connection whose request it has rejected, in milliseconds.
   * @default 5000
   */
  lingerIdleMs: number
  /**
   * Maximum bytes of input to discard after rejecting a request, before the connection is closed.
   * @default 256 MiB, or twice the largest allowed body if that is more
   */
  lingerBytes: number
  /**
   * Time for which a stopping node keeps an idle connection open, because a request may be on its way, in milliseconds.
   * At most a quarter of `drainMs` is used.
   * @default 1000
   */
  closeGraceMs: number
  /**
   * Whether common requests bypass Fastify. Tests set it to false, to compare the fast paths with Fastify's responses.
   * @default true
   */
  hasDirectRoute?: boolean
  /**
   * Whether common requests are served directly from the socket. If false, `node:http` handles all connections, as it
   * always does under Bun and Deno.
   * @default true
   */
  hasSocketPath?: boolean
}

export const httpLimits: HttpLimits = {
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  checkIntervalMs: 1000,
  idleTimeoutMs: 60_000,
  connectionsMax: 10_000,
  bytesInFlightMax: 256 * 1024 * 1024,
  lingerMs: 30_000,
  lingerIdleMs: 5000,
  lingerBytes: 256 * 1024 * 1024,
  closeGraceMs: Number(process.env.CASKADE_TEST_CLOSE_GRACE_MS ?? 1000),
}
