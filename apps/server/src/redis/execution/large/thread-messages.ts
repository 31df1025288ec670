import type { MessagePort } from 'node:worker_threads'
import type { Topology } from '@caskade/cluster'
import type { LargeJob, LargeRunEvent } from '@caskade/cluster/internal'
import type { CatalogUser } from '@caskade/engine'
import type { PublishedMessage } from '../../../routing/published-message-format.js'
import type { EventLog } from '../../error-replies.js'
import type { RespLimits } from '../../resp-limits.js'
import type { Denial } from '../../users/user.js'

/* Between the event loop and the thread for large commands. */

/** The thread waits for an answer until `responseFlag` is not 0, and takes it from `port`. */
export interface ThreadData {
  readonly port: MessagePort
  readonly responseFlag: Int32Array
}

/** With the settings of the node. */
export interface ThreadJob extends LargeJob {
  readonly limits: RespLimits
  readonly valueBytesMax: number
  readonly pageBytes: number
  readonly partitionCount: number
  readonly topology: Pick<Topology, 'prefixes' | 'buckets' | 'protocol'>
  /** Of keyspace notifications. Empty: they are off. */
  readonly eventClasses: string
  /** Of the scripts that the command names by their SHA. */
  readonly sources: readonly string[]
}

/** What only the event loop knows or can do. */
export interface NodeCalls {
  user(name: string): CatalogUser | undefined
  refused(user: string, denial: Omit<Denial, 'command'>, command: string): void
  hasTooManyMessages(): boolean
  receivers(message: PublishedMessage): number
  /** The reply to an encoded command without keys. */
  run(command: Uint8Array): Uint8Array
  /** The place of a cursor of SCAN. */
  findCursor(cursor: string): string | undefined
  keepCursors(positions: readonly (readonly [cursor: string, position: string])[]): void
  log: EventLog['onEvent']
}

/** The same on the event loop. The thread waits for a promise. */
export type NodeCallHandlers = {
  [Name in keyof NodeCalls]: (
    ...args: Parameters<NodeCalls[Name]>
  ) => ReturnType<NodeCalls[Name]> | Promise<ReturnType<NodeCalls[Name]>>
}

/** What the node does when the command is committed. */
export interface DeferredEffects {
  readonly messages: readonly PublishedMessage[]
  readonly leavesGarbage: boolean
}

export type ThreadMessage =
  | (LargeRunEvent & Partial<DeferredEffects>)
  | { readonly kind: 'call'; readonly name: keyof NodeCalls; readonly args: unknown[] }

/** A message takes all the memory along that its bytes are a part of. */
export const compact = (bytes: Uint8Array): Uint8Array =>
  2 * bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes
