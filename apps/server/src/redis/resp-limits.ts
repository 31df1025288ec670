import type { LargeReplies } from './large-replies.js'

/** Limits on the memory and time that Redis clients may use. */
export interface RespLimits {
  /** Maximum number of connections. Default: 10,000. */
  clientsMax: number
  /** Maximum number of arguments in one command. Default: 1,048,576. */
  argumentsMax: number
  /** Maximum bytes received for an incomplete command. Default: 64 MiB. Raised to at least twice `valueBytesMax`. */
  queryBytesMax: number
  /** Maximum size of the commands in one MULTI, of the watched keys, and of a script's writes. Default: 64 MiB each. */
  transactionBytesMax: number
  /**
   * Unsent reply bytes above which a connection's commands wait until the client reads. Default: 1 MiB. Raised to at
   * least 128 KiB.
   */
  outputBytesSoft: number
  /** Bytes of unsent messages at which a subscriber is disconnected. Default: 32 MiB. */
  subscriberBytesMax: number
  /** Maximum memory for one connection's subscriptions. Default: 64 MiB. */
  subscriptionsBytesMax: number
  /** Maximum memory for tracking expiry times, while keyspace notifications report expired keys. Default: 64 MiB. */
  expiriesBytesMax: number
  /** Maximum number of keys that this node's clients track. Default: 1,000,000. 0 means no limit. */
  trackedKeysMax: number
  /** Maximum memory for those keys, and again for the keys that this node watches as a leader. Default: 128 MiB. */
  trackedBytesMax: number
  /** Time after a tracked read's reply within which `RecentReads` invalidates its keys. Default: 100 ms. */
  recentReadMs: number
  /** Maximum size of a reply. Default: 256 MiB. Raised to at least twice `valueBytesMax`. */
  outputBytesMax: number
  /** Time after which a client that reads none of its pending replies is disconnected. Default: 60,000 ms. */
  slowReaderMs: number
  /**
   * Maximum memory of all connections together, for incomplete commands, queued transactions and unsent replies.
   * Default: 512 MiB.
   */
  clientsBytesMax: number
  /**
   * Time after which a client is disconnected if it stops sending in the middle of a command, or does not authenticate.
   * Default: 30,000 ms.
   */
  frameTimeoutMs: number
  /**
   * Minimum receive rate for an incomplete command that is older than `frameTimeoutMs`. Default: 256 bytes per second.
   */
  frameBytesPerSecondMin: number
  /** Time after which an idle connection is closed. Default: 0, which means never, as in Redis. */
  idleTimeoutMs: number
  /** TCP keepalive delay. Default: 300,000 ms. */
  keepAliveMs: number
  /** Maximum memory for SCAN cursors. Default: 4 MiB. */
  cursorBytesMax: number
  /**
   * Time limit of a script's first attempt. A script that exceeds it is rolled back, and retried after other clients
   * have been served. Default: 50 ms.
   */
  scriptAttemptMs: number
  /** Time limit after which a script fails. Default: 3,000 ms. */
  scriptTimeoutMs: number
}

export const defaultLimits: RespLimits = {
  clientsMax: 10_000,
  argumentsMax: 1024 * 1024,
  queryBytesMax: 64 * 1024 * 1024,
  transactionBytesMax: 64 * 1024 * 1024,
  outputBytesSoft: 1024 * 1024,
  subscriberBytesMax: 32 * 1024 * 1024,
  subscriptionsBytesMax: 64 * 1024 * 1024,
  expiriesBytesMax: 64 * 1024 * 1024,
  trackedKeysMax: 1_000_000,
  trackedBytesMax: 128 * 1024 * 1024,
  recentReadMs: 100,
  outputBytesMax: 256 * 1024 * 1024,
  slowReaderMs: 60_000,
  clientsBytesMax: 512 * 1024 * 1024,
  frameTimeoutMs: 30_000,
  frameBytesPerSecondMin: 256,
  idleTimeoutMs: 0,
  keepAliveMs: 300_000,
  cursorBytesMax: 4 * 1024 * 1024,
  scriptAttemptMs: 50,
  scriptTimeoutMs: 3000,
}

/** Accounts for the memory of all client connections of a node. */
export interface ClientMemory {
  readonly limits: RespLimits
  /** Total of received bytes, queued commands, watched keys and unsent replies. */
  clientBytes: number
  readonly largeReplies: LargeReplies
  /** Closes the connections that use the most memory, until `clientBytes` is within `clientsBytesMax`. */
  evict(): void
}
