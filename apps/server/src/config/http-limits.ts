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
  /** After a refusal, input is discarded for so long at most, while the client is silent for less than `lingerIdleMs`. */
  lingerMs: number
  lingerIdleMs: number
  /** Maximum number of bytes that are discarded after a refusal. */
  lingerBytes: number
  /** False: Fastify answers all requests. Tests compare the paths. */
  hasDirectRoute?: boolean
  /** False: node:http has the sockets, as under Bun and Deno. */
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
}
