export interface HttpLimits {
  headersTimeoutMs: number
  /** For a whole request with its body. */
  requestTimeoutMs: number
  /** How often the two timeouts above are checked. */
  checkIntervalMs: number
  /** A connection on which no byte is sent or received for this long is closed. */
  idleTimeoutMs: number
  connectionsMax: number
  /** Limit for request bodies of all connections in memory, and again for answers; at least twice the longest body. */
  bytesInFlightMax: number
  /** False: Fastify answers all requests. Tests compare both ways. */
  hasDirectRoute?: boolean
}

export const httpLimits: HttpLimits = {
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  checkIntervalMs: 1000,
  idleTimeoutMs: 60_000,
  connectionsMax: 10_000,
  bytesInFlightMax: 256 * 1024 * 1024,
}
