import {
  type HistoryChange,
  type HistoryPage,
  type HistoryRequest,
  type HistorySettings,
  type HistoryStatus,
  type StoreHistory,
  wallMsOf,
} from '@caskade/engine'
import { isMultiMaster, type MultiMasterBucket, needsStrongError } from '../../keyspace/bucket-table.js'
import { rangeUnder } from '../../keyspace/keys.js'
import type { LocalMember } from '../member/local-member.js'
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

/**
 * Gives the Redis and HTTP ports access to the change history, in standalone or cluster mode. It converts errors to
 * `RequestError`, and decides which streams include the keys of multi-master buckets.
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
   * Returns a multi-master bucket whose keys a stream of database 0 must include. With `multiMaster` set to false, it
   * must only if no strong key can have the prefix.
   */
  includedBucket(prefix: Uint8Array, multiMaster: boolean | undefined): MultiMasterBucket | undefined {
    const table = this.#localMember?.buckets?.stored
    const range = rangeUnder(prefix)
    if (table === undefined || (multiMaster === false && table.hasStrongKeysIn(range))) return undefined
    const moving = table.isMovingIn(range) ? [table.move!.source, table.move!.target] : []
    return table.multiMasterIn(range)[0] ?? moving.find(isMultiMaster)
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    const { prefix = new Uint8Array(), database, multiMaster } = request
    if (database === 0 && multiMaster === undefined) return this.#readAll(request, prefix)
    // The stored keys of the other databases, which backups follow too, begin with a zero byte.
    const mayHaveBuckets = database === 0 || (prefix[0] ?? 0) > 0
    const bucket = !multiMaster && mayHaveBuckets ? this.includedBucket(prefix, false) : undefined
    if (bucket !== undefined) throw needsStrongError('a change stream without the option multiMaster', bucket)
    return this.#env.history.read(request).catch(asRequestError)
  }

  /**
   * Reads the changes of both kinds of keys. Today's buckets do not decide that, because a bucket may have been deleted
   * since the cursor, or be created while the read waits.
   */
  async #readAll(request: HistoryRequest, prefix: Uint8Array): Promise<HistoryPage> {
    const page = await this.read({ ...request, multiMaster: true })
    if (this.includedBucket(prefix, undefined) !== undefined) return { ...page, hasMultiMaster: true }
    return { ...page, changes: page.changes.filter((change) => !resetsAllBuckets(change)) }
  }
}

/** Whether a change is a reset of multi-master keys without a key scope. It does not concern a stream of strong keys. */
const resetsAllBuckets = ({ type, value, multiMaster }: HistoryChange): boolean =>
  type === 'reset' && multiMaster !== undefined && value.length === 0
