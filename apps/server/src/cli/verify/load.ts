import { setTimeout as delay } from 'node:timers/promises'
import type { Address } from '@caskade/cluster'
import type { Random } from '@caskade/loadgen'
import type { Pems } from '../../config/pem-files.js'
import type { Credentials } from '../../config/renewed-files.js'
import type { Pace } from './pace.js'

export interface TargetNode {
  readonly number: number
  readonly resp: Address
  readonly http: Address
}

/** The cluster that is verified. */
export interface Target {
  /** Those that clients may try at present: at least one. */
  nodes(): readonly TargetNode[]
  readonly partitions: number
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** Present: the addresses of the nodes are those with TLS. */
  readonly tls?: Pems | undefined
  /** In place of `password` and `tls`, for each new connection. */
  readonly credentials?: (() => Credentials) | undefined
  /** The setting `request-timeout-ms` of the nodes. */
  readonly requestTimeoutMs: number
  /** Their setting `repair-interval-seconds`. Absent: the default. */
  readonly repairIntervalSeconds?: number
}

/** A request that got neither a result nor an error by its deadline. All times are those of `performance.now()`. */
export interface LateRequest {
  readonly node: number
  readonly sentAtMs: number
  /** Its commands, or its method and path. */
  readonly request: string
}

/** What all clients of a verification share. */
export interface LoadContext {
  readonly target: Target
  /** All keys outside of multi-master buckets begin with it. */
  readonly prefix: string
  readonly random: Random
  readonly pace: Pace
  readonly late: LateRequest[]
}

/** A promise of the cluster, and what contradicts it. */
export interface Check {
  readonly promise: string
  /** How many answers were checked. */
  readonly operations: number
  readonly violations: readonly string[]
}

/** Clients of one kind. They begin when they are made. */
export interface Load {
  readonly keys: readonly string[]
  /** Resolves when no request is under way. */
  stop(): Promise<void>
  /** Call it after `stop`, when the faults have ended. Reads all keys once more. */
  check(): Promise<Check>
}

/** How long a client waits for an answer: until the deadline of the node, and a second for the way. */
export const responseTimeoutMs = ({ requestTimeoutMs }: Target): number => requestTimeoutMs + 1000

/** After the faults have ended, everything must work again within this time. */
export const recoveryMsMax = 30_000

/** Repeats `attempt` until it returns true. False: the time is over. */
export async function succeedsWithin(ms: number, attempt: () => Promise<boolean>, pauseMs = 200): Promise<boolean> {
  const endsAt = performance.now() + ms
  while (!(await attempt())) {
    if (performance.now() > endsAt) return false
    await delay(pauseMs)
  }
  return true
}
