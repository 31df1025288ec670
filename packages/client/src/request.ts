import { CaskadeError } from '@caskade/engine'
import { type Exchange, replyTimeoutMs } from './connection.js'
import { errorOf, hasCode, unavailable } from './errors.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import { type Encoded, ErrorReply, type Reply } from './resp.js'

/** An encoded command, with its routing, retry rule and reply decoder. */
export interface RequestPlan<T> {
  readonly command: Encoded
  readonly slot: number
  /**
   * Where the command is sent. `leader`: the leader's main connection. `owner`: any replica. `spare`: a secondary
   * connection to the leader, for slow commands.
   */
  readonly route: 'leader' | 'owner' | 'spare'
  /** Determines the retry rule: a `write` without an idempotency token is resent only if it has certainly not run. */
  readonly kind: 'read' | 'write' | 'write with token'
  readonly decode: (reply: Reply) => T
  /** Called when the request finishes, whether it succeeds or fails. */
  readonly onEnd?: (() => void) | undefined
}

interface RequestTracker {
  retry(request: Request): void
  onEnd(request: Request): void
}

/** Estimated memory of a request, in addition to its command. */
const requestBytes = 1000
/**
 * The lowest assumed bandwidth. A command's reply timeout is extended by the time that sending its bytes takes at this
 * rate.
 */
const slowBytesPerMs = 1000

/**
 * One command across all its attempts, created by `PendingRequests` and sent by a `Connection`.
 *
 * After a failure, it decides whether a retry is safe. It tracks whether an attempt may have run, so that a write with
 * an unknown outcome always fails with `CASKADE_UNCERTAIN`.
 */
export class Request<T = unknown> implements Exchange {
  readonly deadlineMs: number
  readonly signal: AbortSignal | undefined
  readonly bytes: number
  /** The command and its routing, or `undefined` once the request has finished. */
  plan: RequestPlan<T> | undefined
  replyTimeoutMs: number
  failures = 0
  readonly #tracker: RequestTracker
  readonly #timeoutMs: number
  readonly #resolve: (result: never) => void
  readonly #reject: (error: unknown) => void
  #isInFlight = false
  /** Whether an earlier attempt may have run, or may still run. */
  #mayHaveRun = false
  #lastError: CaskadeError | undefined

  constructor(
    tracker: RequestTracker,
    plan: RequestPlan<T>,
    call: CallOptions,
    resolve: (result: T) => void,
    reject: (error: unknown) => void,
  ) {
    this.#tracker = tracker
    this.plan = plan
    this.#timeoutMs = call.timeoutMs ?? defaultTimeoutMs
    this.deadlineMs = performance.now() + this.#timeoutMs
    this.signal = call.signal
    this.bytes = requestBytes + plan.command.length
    this.replyTimeoutMs =
      plan.kind === 'write'
        ? Math.max(replyTimeoutMs, this.#timeoutMs)
        : replyTimeoutMs + Math.floor(plan.command.length / slowBytesPerMs)
    this.#resolve = resolve
    this.#reject = reject
  }

  takeCommand(): Encoded | undefined {
    const { plan } = this
    this.#isInFlight = true
    return this.#mayHaveRun && plan?.kind === 'write with token' ? markAsRetry(plan.command) : plan?.command
  }

  onReply(reply: Reply): void {
    if (this.plan === undefined) return
    if (reply instanceof ErrorReply) {
      const error = errorOf(reply)
      this.#isInFlight = error.code === 'CASKADE_UNCERTAIN'
      if (/^(TRYAGAIN|UNCERTAIN) /.test(reply.text)) this.onFailure(error)
      else this.abort(error)
      return
    }
    try {
      this.#resolve(this.plan.decode(reply) as never)
      this.#end()
    } catch (error) {
      this.abort(error)
    }
  }

  onFailure(error: CaskadeError): void {
    if (this.plan === undefined) return
    // Double the reply timeout for the next attempt, because the command may just be slow.
    if (this.#isInFlight)
      this.replyTimeoutMs = Math.max(replyTimeoutMs, Math.min(2 * this.replyTimeoutMs, this.#timeoutMs))
    this.#mayHaveRun ||= this.#isInFlight
    this.#isInFlight = false
    this.#lastError = error
    this.failures++
    if (error.code === 'CASKADE_UNAUTHORIZED' || (this.#mayHaveRun && this.plan.kind === 'write')) this.abort(error)
    else this.#tracker.retry(this)
  }

  expire(): void {
    const last = this.#lastError
    this.abort(unavailable(`no result within ${this.#timeoutMs} ms${last ? `: ${last.message}` : ''}`, last))
  }

  /**
   * Fails the request. A write that may have run fails with `CASKADE_UNCERTAIN`, because any other error guarantees
   * that nothing was written.
   */
  abort(error: unknown): void {
    const isUncertain = this.plan!.kind !== 'read' && (this.#isInFlight || this.#mayHaveRun)
    if (isUncertain && !hasCode(error, 'CASKADE_UNCERTAIN')) {
      const message = `the write may have been made, or may still be made: ${(error as Error)?.message ?? error}`
      this.#reject(new CaskadeError('CASKADE_UNCERTAIN', message, { cause: error }))
    } else this.#reject(error)
    this.#end()
  }

  #end(): void {
    this.plan!.onEnd?.()
    this.plan = undefined
    this.#tracker.onEnd(this)
  }
}

/** Sets the last argument of an encoded CASKADE.WRITE to 1, which means that an earlier attempt may have run. */
function markAsRetry(command: Encoded): Encoded {
  const end = '1\r\n'
  return typeof command === 'string'
    ? command.slice(0, -end.length) + end
    : Buffer.concat([command.subarray(0, -end.length), Buffer.from(end)])
}
