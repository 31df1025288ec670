import { areSmall } from '@caskade/cluster/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../partitions.js'
import type { KeyObserver } from '../route.js'
import type { ConditionalRequest } from './conditions/conditional-run.js'
import type { FetchedKey } from './fetched-store.js'
import { type QuorumRequest, QuorumRun } from './quorum-run.js'

/** A command that changes the expiry of one multi-master key. */
export interface ExpiryRequest extends QuorumRequest {
  /** Returns the same command as a conditional write. */
  asConditional(): ConditionalRequest
}

/**
 * Executes a change of expiry as a conditional write (docs/cluster/conditions.md#changes-of-expiry). It falls back to a
 * quorum read and a quorum write where the bucket has small quorums and no majority responds, or where the cluster's
 * protocol has no conditional writes.
 */
export class ExpiryRun extends QuorumRun {
  readonly #partitions: Partitions
  readonly #request: ExpiryRequest

  constructor(partitions: Partitions, observer: KeyObserver, key: FetchedKey, request: ExpiryRequest, nowMs?: number) {
    super(partitions, observer, key, request, nowMs)
    this.#partitions = partitions
    this.#request = request
  }

  override start(): void {
    const partitions = this.#partitions
    const { conditionalWrites, runtime } = partitions
    const { bucket, key } = this.fetched
    const mayFallBack = areSmall(bucket.replication)
    if (mayFallBack ? !conditionalWrites.seemAvailable(bucket, key) : !conditionalWrites.areSupported) {
      super.start()
      return
    }
    const { command, modifies, w, replied } = this.#request.asConditional()
    const deadlineMs = mayFallBack ? (runtime.nowMs() + this.deadlineMs) / 2 : this.deadlineMs
    conditionalWrites.run({ key, command, modifies, w }, deadlineMs).then(
      (result) => {
        replied(result)
        this.startNext()
      },
      (error: unknown) => this.#onError(error, mayFallBack),
    )
  }

  #onError(error: unknown, mayFallBack: boolean): void {
    const code = error instanceof RequestError ? error.code : undefined
    // The leader refuses every key with siblings, even if the command would delete it or leave it as it is.
    this.mayRewrite = code !== 'CASKADE_BAD_REQUEST'
    if (!this.mayRewrite || (mayFallBack && code === 'CASKADE_UNAVAILABLE')) super.start()
    else {
      this.#request.failed(error)
      this.startNext()
    }
  }
}
