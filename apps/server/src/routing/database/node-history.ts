import { gates } from '@caskade/cluster/internal'
import {
  type HistoryPage,
  type HistoryRequest,
  type HistorySettings,
  type HistoryStatus,
  type StoreHistory,
  wallMsOf,
} from '@caskade/engine'
import { type MultiMasterBucket, needsStrongMessage } from '../../keyspace/bucket-table.js'
import { rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import { requireGate } from '../member/protocol-gate.js'
import { asRequestError, type NodeEnv } from './node-env.js'

interface HistoryFigures {
  /** Size of the change history on this node. */
  readonly bytes: number
  readonly readers: number
  /** In a cluster: the age of this node's oldest multi-master change that is not in the history yet, or 0. */
  readonly unpublishedMs?: number
  /** In a cluster: the number of multi-master states that this node has published as a leader. */
  readonly published?: number
}

export interface NodeHistoryStats extends HistorySettings, HistoryFigures {
  /** The time span that the change history currently covers. */
  readonly keptMs: number
}

/** Returns the multi-master bucket of a prefix of database 0, unless strong keys may have that prefix too. */
export function enclosingBucket(
  localMember: LocalMember | undefined,
  prefix: Uint8Array,
): MultiMasterBucket | undefined {
  const table = localMember?.buckets?.stored
  const bucket = table?.multiMasterOf(prefix)
  return bucket === undefined || table!.hasStrongKeysIn(rangeUnder(prefix)) ? undefined : bucket
}

/**
 * Gives the Redis and HTTP ports access to the change history, in standalone or cluster mode. It converts errors to
 * `RequestError`, and rejects reads that would miss the multi-master keys that they ask for.
 */
export class NodeHistory implements StoreHistory {
  readonly #env: NodeEnv
  readonly #localMember: LocalMember | undefined

  constructor(env: NodeEnv, localMember: LocalMember | undefined) {
    this.#env = env
    this.#localMember = localMember
  }

  /**
   * Returns local statistics for metrics and the admin page, without querying other nodes. Returns `undefined` if
   * history is off.
   */
  stats(nowMs: number): NodeHistoryStats | undefined {
    const history = this.#env.catalog?.history
    if (!history?.since) return undefined
    const { bytes, readers, unpublishedMs, published }: HistoryFigures = (this.#localMember?.node.history ??
      this.#env.store.catalog)!.figures
    const { keepMs, bytesMax, since } = history
    return { keepMs, bytesMax, keptMs: Math.max(0, nowMs - wallMsOf(since)), bytes, readers, unpublishedMs, published }
  }

  async set(settings: Partial<HistorySettings> | false): Promise<void> {
    await this.#env.history.set(settings).catch(asRequestError)
  }

  async status(prefix?: Uint8Array): Promise<HistoryStatus> {
    return this.#env.history.status(prefix).catch(asRequestError)
  }

  /**
   * Returns the multi-master buckets that a stream of database 0 omits unless it asks for them. A prefix without strong
   * keys omits none.
   */
  omittedBuckets(prefix: Uint8Array): MultiMasterBucket[] {
    return this.hasOnlyMultiMaster(prefix) ? [] : this.#bucketsUnder(prefix)
  }

  /** Whether no strong key of database 0 can have the prefix. */
  hasOnlyMultiMaster(prefix: Uint8Array): boolean {
    return enclosingBucket(this.#localMember, prefix) !== undefined
  }

  #bucketsUnder(prefix: Uint8Array): MultiMasterBucket[] {
    return this.#localMember?.buckets?.stored.multiMasterIn(rangeUnder(prefix)) ?? []
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    const { prefix = new Uint8Array(), database, multiMaster } = request
    // The stored keys of the other databases, which backups follow too, begin with a zero byte.
    if (database === 0 || (prefix[0] ?? 0) > 0) this.#checkBuckets(prefix, multiMaster === true)
    return this.#env.history.read(request).catch(asRequestError)
  }

  #checkBuckets(prefix: Uint8Array, multiMaster: boolean): void {
    if (multiMaster) {
      if (this.#bucketsUnder(prefix).length > 0)
        requireGate(this.#localMember!, gates.publication, 'change streams over multi-master buckets')
      return
    }
    const bucket = enclosingBucket(this.#localMember, prefix)
    if (bucket !== undefined)
      throw new RequestError('CASKADE_WRONG_BUCKET_KIND', needsStrongMessage('a change stream', bucket))
  }
}
