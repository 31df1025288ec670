import type { OutgoingHttpHeaders } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpResponse, NodeClient } from '../client/node-client.js'
import { CliError } from '../exit-code.js'
import { checkResponse, type Failover, settleMs, transientStatuses } from './failover.js'

/** HTTP statuses with which a node rejects a write request because of its content. */
const refusalStatuses = [400, 409, 412, 413]

/**
 * Sends the NDJSON write requests of `BatchSender`. Idempotent requests go to the leader of their hash slot and are
 * retried. Each attempt carries a deadline, which limits how long a failed attempt can still take effect. See
 * docs/reference/import-and-export.md#when-a-node-fails.
 */
export class LeaderWriter {
  readonly #failover: Failover
  /** The node's clock minus the monotonic clock of this process. */
  #clockOffsetMs: number
  /**
   * Time allowed for a request to reach its node. A request's deadline is its send time plus this allowance, which
   * grows each time a deadline is missed.
   */
  #transitMs = 5000
  /** Nodes of release 0.3.0 or earlier, which reject the `replace` parameter. */
  readonly #oldNodes = new WeakSet<NodeClient>()
  #warn: ((message: string) => void) | undefined

  /**
   * `warn` is called once if a node runs an earlier release, which adds imported values as siblings instead of
   * replacing the existing ones.
   */
  constructor(failover: Failover, nodeClockMs: number, warn?: (message: string) => void) {
    this.#warn = warn
    this.#failover = failover
    this.#clockOffsetMs = nodeClockMs - performance.now()
  }

  /**
   * Sends NDJSON write operations without retries. If `replaces` is false, their values are added as siblings instead
   * of replacing the keys' existing values.
   */
  writeOnce(body: Buffer, replaces = true): Promise<HttpResponse> {
    const client = this.#failover.leaders.fallback
    return replaces ? this.#replace(client, body, refusalStatuses) : client.writeLines(body, refusalStatuses)
  }

  async #replace(
    client: NodeClient,
    body: Buffer,
    accept: number[],
    headers?: OutgoingHttpHeaders,
  ): Promise<HttpResponse> {
    if (!this.#oldNodes.has(client)) {
      const response = await client.writeLines(body, accept, 'replace=true', headers)
      if (response.status !== 400 || !/unknown .*parameter "replace"/.test(client.refusal(response))) return response
      this.#oldNodes.add(client)
      this.#warn?.(
        'the node runs an older release than this command: in buckets that keep siblings, imported values ' +
          'become additional siblings instead of replacing the existing ones',
      )
      this.#warn = undefined
    }
    return client.writeLines(body, accept, '', headers)
  }

  /**
   * Sends idempotent NDJSON writes to the leader of `slot`, with retries. Resolves only when no failed attempt can
   * still be applied, since that could overwrite a later write. If `hasSiblingKeys`, a failure at a node that
   * cannot replace siblings is not retried.
   */
  async writeWithRetry(body: Buffer, slot: number, hasSiblingKeys: boolean): Promise<HttpResponse> {
    const failover = this.#failover
    if (!failover.isCluster) return this.writeOnce(body)
    /** Deadlines of the attempts whose outcome is unknown. */
    const deadlines: number[] = []
    const attemptAt = async (client: NodeClient): Promise<HttpResponse> => {
      const transitMs = this.#transitMs
      const deadlineMs = performance.now() + transitMs
      deadlines.push(deadlineMs)
      const headers = { 'caskade-deadline': Math.ceil(deadlineMs + this.#clockOffsetMs) }
      const response = await this.#replace(client, body, [...refusalStatuses, ...transientStatuses], headers)
      if (response.status < 500) deadlines.pop()
      if (response.status === 408) this.#onDeadlineMissed(response, transitMs, deadlineMs)
      return checkResponse(client, response)
    }
    const final = await failover.retry(() => {
      const client = failover.leaders.of(slot)
      return attemptAt(client).catch((error: unknown) => {
        const isFinal = hasSiblingKeys && this.#oldNodes.has(client) && error instanceof CliError
        // `Failover` retries only the subclasses of `CliError`.
        throw isFinal ? new CliError(error.exitCode, error.message) : error
      })
    })
    if (deadlines.length > 0) await sleep(Math.max(0, deadlines.at(-1)! - performance.now()) + settleMs)
    return final
  }

  #onDeadlineMissed({ headers }: HttpResponse, transitMs: number, deadlineMs: number): void {
    const nowMs = performance.now()
    // The node says that the request arrived after its deadline. If the deadline has not passed locally, the estimated
    // offset of the node's clock is too low, for example because this machine was suspended. Correct the estimate.
    if (nowMs < deadlineMs && headers.date !== undefined) this.#clockOffsetMs = Date.parse(headers.date) - nowMs
    this.#transitMs = Math.max(this.#transitMs, nowMs < deadlineMs ? transitMs + 1000 : 2 * transitMs)
  }
}
