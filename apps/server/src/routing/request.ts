import type { Transaction } from '@caskade/cluster'
import { kindOf } from '@caskade/engine/internal'
import { type MultiMasterBucket, needsStrongMessage } from '../keyspace/bucket-table.js'
import { type KeyList, keyName } from '../keyspace/keys.js'
import { isWrite, OperationList, type RecordOperation } from '../keyspace/operations.js'

/** What the router must know of a request to check it and to find its route. */
export interface Request extends KeyList {
  /** `undefined`: the keys are as the store has them, and may be of any database. */
  readonly database: number | undefined
  /** Another database, to which it writes its last key. */
  readonly targetDatabase?: number | undefined
  readonly writes: boolean
  /** See `Transaction.hasOtherKeys`. */
  readonly hasOtherKeys?: boolean
  /** It may name the empty key, which never has a record. */
  readonly allowsEmptyKey?: boolean
  /** With it, the request runs at most once. */
  readonly token?: Uint8Array | undefined
  /** Whether it writes a page of a collection to this key, as only a restore does. */
  isPage?(index: number): boolean
  /** Why it cannot run with a key in this bucket. `hasStrongKeys`: another one of its keys is in a strong bucket. */
  bucketProblem(bucket: MultiMasterBucket, hasStrongKeys: boolean): string | undefined
  /** For a transaction: the keys as the store has them, each once. */
  lockedKeys(): Transaction['keys']
}

/* In a cluster, the site of a request is the number of its partition, or one of these two. */

/** It runs as a transaction. */
export const severalPartitions = -1
/** It has keys of multi-master buckets. */
export const atQuorum = -2

/** A request whose body is a list of operations. */
export class OperationsRequest extends OperationList implements Request {
  readonly database = undefined
  readonly token: Uint8Array | undefined
  readonly #isAtomic: boolean

  /** `isAtomic`: it does all its operations or none. */
  constructor(operations: readonly RecordOperation[], isAtomic = false, token?: Uint8Array) {
    super(operations)
    this.#isAtomic = isAtomic
    this.token = token
  }

  get writes(): boolean {
    return this.operations.some(isWrite)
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
