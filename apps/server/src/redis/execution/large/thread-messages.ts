import type { MessagePort } from 'node:worker_threads'
import type { LargeJob, LargeRunEvent, Topology } from '@caskade/cluster/internal'
import type { CatalogUser } from '@caskade/engine'
import type { LogEvent } from '../../../log/event-log.js'
import type { PublishedMessage } from '../../../routing/member/published-message-format.js'
import type { RespLimits } from '../../resp-limits.js'
import type { Denial } from '../../users/user.js'

/* Messages between the main thread and the worker thread that runs commands too expensive for a leader's event loop. */

/**
 * The worker's response channel. The worker blocks until `responseFlag` is non-zero, and then reads the response from
 * `port`.
 */
export interface ThreadData {
  /** Set if the process is a server, which manages its memory. */
  readonly memoryLimitBytes: number | undefined
  readonly port: MessagePort
  readonly responseFlag: Int32Array
}

/** A command to run in the worker thread, together with the node settings that it needs there. */
export interface ThreadJob extends LargeJob {
  readonly limits: RespLimits
  readonly time: { readonly offsetMs: number }
  readonly valueBytesMax: number
  readonly pageBytes: number
  readonly partitionCount: number
  readonly topology: Pick<Topology, 'prefixes' | 'buckets' | 'keyMove'>
  /** The enabled keyspace notification classes. Empty if notifications are off. */
  readonly eventClasses: string
  /** The source code of the scripts that the command names by SHA. */
  readonly sources: readonly string[]
}

/** Blocking calls from the worker, for state and actions that exist only on the main thread. */
export interface NodeCalls {
  user(name: string): CatalogUser | undefined
  refused(user: string, denial: Omit<Denial, 'command'>, command: string): void
  hasTooManyMessages(): boolean
  receivers(message: PublishedMessage): number
  /** Runs an encoded keyless command, and returns its reply. */
  run(command: Uint8Array): Uint8Array
  /** Returns the scan position of a SCAN cursor, or `undefined` if the cursor is unknown. */
  findCursor(cursor: string): string | undefined
  keepCursors(positions: readonly (readonly [cursor: string, position: string])[]): void
  log: LogEvent
}

/**
 * The main thread's implementation of `NodeCalls`. If a handler returns a promise, the worker blocks until it settles.
 */
export type NodeCallHandlers = {
  [Name in keyof NodeCalls]: (
    ...args: Parameters<NodeCalls[Name]>
  ) => ReturnType<NodeCalls[Name]> | Promise<ReturnType<NodeCalls[Name]>>
}

/**
 * Side effects of a command in the worker thread, which the main thread applies afterwards: pub/sub messages to publish
 * on commit, and whether to wake the task that deletes orphaned B-tree pages.
 */
export interface DeferredEffects {
  readonly messages: readonly PublishedMessage[]
  readonly leavesGarbage: boolean
}

export type ThreadMessage =
  | (LargeRunEvent & Partial<DeferredEffects>)
  | { readonly kind: 'call'; readonly name: keyof NodeCalls; readonly args: unknown[] }

/** Copies `bytes` if they fill less than half of their buffer, because `postMessage` would copy that entire buffer. */
export const compact = (bytes: Uint8Array): Uint8Array =>
  2 * bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes
