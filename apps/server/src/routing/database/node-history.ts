import { gates } from '@caskade/cluster/internal'
import {
  type HistoryPage,
  type HistoryRequest,
  type HistorySettings,
  type HistoryStatus,
  type StoreHistory,
  wallMsOf,
} from '@caskade/engine'
import { bucketLabel, type MultiMasterBucket, needsStrongError } from '../../keyspace/bucket-table.js'
import { rangeUnder } from '../../keyspace/keys.js'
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

/**
 * Gives the Redis and HTTP ports access to the change history, in standalone or cluster mode. It converts errors to
 * `RequestError`, and decides which streams include the keys of multi-master buckets.
 */
export class NodeHistory implements StoreHistory {
  readonly #env: NodeEnv
  readonly #localMember: LocalMember | undefined
  #warnOfOmission: ((message: string) => void) | undefined

  /** `warnOfOmission` is called once, for the first stream that omits multi-master keys without having asked for that. */
  constructor(env: NodeEnv, localMember: LocalMember | undefined, warnOfOmission: (message: string) => void) {
    this.#warnOfOmission = warnOfOmission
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
   * Returns the multi-master bucket in which a stream's prefix lies, if the stream must include its keys. With
   * `multiMaster` set to false, it must only if no strong key can have the prefix.
   */
  enclosingBucket(prefix: Uint8Array, multiMaster: boolean | undefined): MultiMasterBucket | undefined {
    const table = this.#localMember?.buckets?.stored
    return multiMaster === false && table?.hasStrongKeysIn(rangeUnder(prefix))
      ? undefined
      : table?.multiMasterOf(prefix)
  }

  /** Returns the multi-master buckets whose keys a stream of database 0 omits. */
  omittedBuckets(prefix: Uint8Array, multiMaster: boolean | undefined): MultiMasterBucket[] {
    return multiMaster || this.enclosingBucket(prefix, multiMaster) !== undefined ? [] : this.#bucketsUnder(prefix)
  }

  #bucketsUnder(prefix: Uint8Array): MultiMasterBucket[] {
    return this.#localMember?.buckets?.stored.multiMasterIn(rangeUnder(prefix)) ?? []
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    const { prefix = new Uint8Array(), database } = request
    if (database === 0 && request.multiMaster === undefined) {
      if (this.enclosingBucket(prefix, undefined) !== undefined)
        return { ...(await this.read({ ...request, multiMaster: true })), hasMultiMaster: true }
      this.#warnIfOmitting(prefix)
    }
    // The stored keys of the other databases, which backups follow too, begin with a zero byte.
    if (database === 0 || (prefix[0] ?? 0) > 0) this.#checkBuckets(prefix, request.multiMaster === true)
    return this.#env.history.read(request).catch(asRequestError)
  }

  #warnIfOmitting(prefix: Uint8Array): void {
    const bucket = this.#warnOfOmission && this.#bucketsUnder(prefix)[0]
    if (bucket === undefined) return
    this.#warnOfOmission!(
      `a change stream omits the keys of the multi-master ${bucketLabel(bucket)}: to include them, read the stream ` +
        '__all_changes__:PREFIX, or set the option multiMaster',
    )
    this.#warnOfOmission = undefined
  }

  #checkBuckets(prefix: Uint8Array, multiMaster: boolean): void {
    if (multiMaster) {
      if (this.#bucketsUnder(prefix).length > 0)
        requireGate(this.#localMember!, gates.publication, 'change streams over multi-master buckets')
      return
    }
    const bucket = this.enclosingBucket(prefix, false)
    if (bucket !== undefined) throw needsStrongError('a change stream without the option multiMaster', bucket)
  }
}
