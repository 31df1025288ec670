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
  /** Returns the nodes that clients may currently try. There is always at least one. */
  nodes(): readonly TargetNode[]
  readonly partitions: number
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** If set, the node addresses are TLS ports. */
  readonly tls?: Pems | undefined
  /** If set, supplies the current `password` and `tls` for each new connection. */
  readonly credentials?: (() => Credentials) | undefined
  /** The nodes' `request-timeout-ms` setting. */
  readonly requestTimeoutMs: number
  /** The nodes' `repair-interval-seconds` setting, if it differs from the default. */
  readonly repairIntervalSeconds?: number
}

/** A request that got neither a result nor an error by its deadline. Times are from `performance.now()`. */
export interface LateRequest {
  readonly node: number
  readonly sentAtMs: number
  /** Describes the request: its Redis commands, or its HTTP method and path. */
  readonly request: string
}

/** The state shared by all workloads of a verification. */
export interface LoadContext {
  readonly target: Target
  /** Prefix of all test keys, except those in multi-master buckets. */
  readonly prefix: string
  readonly random: Random
  readonly pace: Pace
  readonly late: LateRequest[]
}

/** The result of checking one guarantee. `promise` states the guarantee, and `violations` lists the counterexamples. */
export interface Check {
  readonly promise: string
  /** Number of responses checked. */
  readonly operations: number
  readonly violations: readonly string[]
}

/** One workload of a verification. Its clients start when it is constructed. */
export interface Load {
  readonly keys: readonly string[]
  /** Stops the clients, and resolves when no request is in flight. */
  stop(): Promise<void>
  /** Reads all keys once more, and checks the recorded history. Call it after `stop`, once the faults have ended. */
  check(): Promise<Check>
}

/** A client's response timeout: the node's request timeout, plus a second for the network. */
export const responseTimeoutMs = ({ requestTimeoutMs }: Target): number => requestTimeoutMs + 1000

/** After the faults have ended, everything must work again within this time. */
export const recoveryMsMax = 30_000

/** Repeats `attempt` until it returns true. Returns false if `ms` passes first. */
export async function succeedsWithin(ms: number, attempt: () => Promise<boolean>, pauseMs = 200): Promise<boolean> {
  const endsAt = performance.now() + ms
  while (!(await attempt())) {
    if (performance.now() > endsAt) return false
    await delay(pauseMs)
  }
  return true
}
