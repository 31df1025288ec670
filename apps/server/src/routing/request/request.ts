import type { Transaction } from '@caskade/cluster'
import { kindOf } from '@caskade/engine/internal'
import { type MultiMasterBucket, needsStrongMessage } from '../../keyspace/bucket-table.js'
import { type KeyList, keyName } from '../../keyspace/keys.js'
import { isWrite, OperationList, type RecordOperation } from '../../keyspace/operations.js'

/** The properties of a request that the router needs to validate it and to decide where it runs. */
export interface Request extends KeyList {
  /**
   * The selected database, or `undefined` if the keys already include their database prefixes and may belong to any
   * database.
   */
  readonly database: number | undefined
  /** The database to which the request writes its last key, as in `MOVE` and `COPY`. */
  readonly targetDatabase?: number | undefined
  readonly writes: boolean
  /**
   * Whether the request may also use keys that it has not declared, as a script can. See `Transaction.hasOtherKeys`.
   */
  readonly hasOtherKeys?: boolean
  /** Whether the request needs only the versions and types of its records. See `Transaction.omitsValues`. */
  readonly omitsValues?: boolean
  /** See `Transaction.isLarge`. */
  readonly isLarge?: boolean
  /** Whether the request may use the empty key, which never has a record. */
  readonly allowsEmptyKey?: boolean
  /** Whether the keys are pub/sub channels, which are in no bucket. */
  readonly hasChannels?: boolean
  /** An idempotency token, with which the request runs at most once. */
  readonly token?: Uint8Array | undefined
  /**
   * Whether the key at `index` is that of a collection's internal B-tree page. Only a restore writes such keys
   * directly.
   */
  isPage?(index: number): boolean
  /**
   * Returns the reason why the request cannot use a key of this multi-master bucket, or `undefined` if it can.
   * `hasStrongKeys` says whether the request also has keys in strong buckets, and `areMoving` whether all of those
   * are part of a move.
   */
  bucketProblem(bucket: MultiMasterBucket, hasStrongKeys: boolean, areMoving: boolean): string | undefined
  /** Returns the stored keys, without duplicates, that a transaction must lock for this request. */
  lockedKeys(): Transaction['keys']
}

/* In a cluster, a request's destination is a partition number, `severalPartitions` or `atQuorum`. */

/** The destination of a request that runs as a distributed transaction. */
export const severalPartitions = -1
/** The destination of a request with keys in multi-master buckets. */
export const atQuorum = -2

/** A request that consists of a list of operations, as the HTTP API produces. */
export class OperationsRequest extends OperationList implements Request {
  readonly database = undefined
  readonly token: Uint8Array | undefined
  readonly #isAtomic: boolean

  /** With `isAtomic`, the request must apply all of its operations or none, which rules out multi-master keys. */
  constructor(operations: readonly RecordOperation[], isAtomic = false, token?: Uint8Array) {
    super(operations)
    this.#isAtomic = isAtomic
    this.token = token
  }

  get writes(): boolean {
    return this.operations.some(isWrite)
  }

  get omitsValues(): boolean {
    return this.operations.every(({ type }) => type !== 'get')
  }

  isPage(index: number): boolean {
    return kindOf(this.tagOf(index)) === 'page'
  }

  bucketProblem(bucket: MultiMasterBucket): string | undefined {
    return this.#isAtomic ? needsStrongMessage('a transaction, or a batch without atomic=false,', bucket) : undefined
  }

  lockedKeys(): Transaction['keys'] {
    const keys = new Map<string, { key: Uint8Array; isRead: boolean }>()
    for (const { type, key, conditions } of this.operations) {
      const name = keyName(key)
      const isRead = type === 'get' || conditions.length > 0 || keys.get(name)?.isRead === true
      keys.set(name, { key, isRead })
    }
    return [...keys.values()]
  }
}
