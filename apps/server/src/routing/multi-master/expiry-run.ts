import { areSmall } from '@caskade/cluster/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { Deadline } from '../request/request-timeouts.js'
import { type ConditionalRequest, type RoutedRequest, sendRequest } from './conditions/conditional-run.js'
import type { ConditionalWrites } from './conditions/conditional-writes.js'
import type { FetchedKey } from './fetched-store.js'
import { type QuorumDeps, type QuorumRequest, QuorumRun } from './quorum-run.js'

export interface ExpiryDeps extends QuorumDeps {
  readonly conditionalWrites: Pick<ConditionalWrites, 'seemAvailable' | 'seemPrompt' | 'run'>
}

/** A command that changes the expiry of one multi-master key. */
export interface ExpiryRequest extends QuorumRequest {
  /** Returns the same command as a conditional write. */
  asConditional(): ConditionalRequest
}

/**
 * Executes a change of expiry as a conditional write (docs/internals/cluster/conditions.md#changes-of-expiry). It uses a quorum read
 * and a quorum write instead if the leader or a majority does not respond, and the bucket needs no majority.
 */
export class ExpiryRun extends QuorumRun {
  readonly #deps: ExpiryDeps
  readonly #request: ExpiryRequest
  readonly #mayFallBack: boolean
  #hasTriedLeader = false

  constructor(deps: ExpiryDeps, key: FetchedKey, request: ExpiryRequest, deadline: Deadline) {
    super(deps, key, request, deadline)
    this.#deps = deps
    this.#request = request
    this.#mayFallBack = areSmall(key.bucket.replication) || key.bucket.replication.n === 1
  }

  /** The command as a conditional write, if it would begin as one now. */
  get routed(): RoutedRequest | undefined {
    const { conditionalWrites } = this.#deps
    const { bucket, key } = this.fetched
    const usesLeader =
      !this.#mayFallBack || (conditionalWrites.seemAvailable(bucket, key) && conditionalWrites.seemPrompt(bucket, key))
    return usesLeader ? this.#atLeader() : undefined
  }

  #atLeader(): RoutedRequest {
    return { runner: this.#deps.conditionalWrites, key: this.fetched.key, request: this.#request.asConditional() }
  }

  override start(): void {
    const { routed } = this
    if (routed === undefined) super.start()
    else this.#send(routed)
  }

  /** A plain write would keep losing to a stream of `INCR` commands, so it joins their queue if there is a leader. */
  protected override retry(refused: readonly FetchedKey[]): void {
    const { bucket, key } = this.fetched
    if (!this.#hasTriedLeader && this.#deps.conditionalWrites.seemAvailable(bucket, key)) this.#send(this.#atLeader())
    else super.retry(refused)
  }

  #send(routed: RoutedRequest): void {
    const deadlineMs = this.#mayFallBack ? (this.#deps.runtime.nowMs() + this.deadlineMs) / 2 : this.deadlineMs
    this.#hasTriedLeader = true
    void sendRequest(this, routed, deadlineMs, (error) => this.#onError(error))
  }

  #onError(error: unknown): void {
    const code = error instanceof RequestError ? error.code : undefined
    // The leader refuses every key with siblings, even if the command would delete it or leave it as it is.
    this.mayRewrite = code !== 'CASKADE_BAD_REQUEST'
    if (!this.mayRewrite || (this.#mayFallBack && code === 'CASKADE_UNAVAILABLE')) super.start()
    else {
      this.#request.failed(error)
      this.startNext()
    }
  }
}
