import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpResponse, NodeClient } from '../client/node-client.js'
import { checkResponse, type Failover, settleMs, transientStatuses } from './failover.js'

/** HTTP statuses with which a node rejects a write request because of its content. */
const refusalStatuses = [400, 409, 412, 413]
const replaceQuery = 'replace=true'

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

  constructor(failover: Failover, nodeClockMs: number) {
    this.#failover = failover
    this.#clockOffsetMs = nodeClockMs - performance.now()
  }

  /**
   * Sends NDJSON write operations without retries. If `replaces` is false, their values are added as siblings instead
   * of replacing the keys' existing values.
   */
  writeOnce(body: Buffer, replaces = true): Promise<HttpResponse> {
    return this.#failover.leaders.fallback.writeLines(body, refusalStatuses, replaces ? replaceQuery : '')
  }

  /**
   * Sends idempotent NDJSON writes to the leader of `slot`, with retries. Resolves only when no failed attempt can
   * still be applied, since that could overwrite a later write.
   */
  async writeWithRetry(body: Buffer, slot: number): Promise<HttpResponse> {
    const failover = this.#failover
    if (!failover.isCluster) return this.writeOnce(body)
    /** Deadlines of the attempts whose outcome is unknown. */
    const deadlines: number[] = []
    const attemptAt = async (client: NodeClient): Promise<HttpResponse> => {
      const transitMs = this.#transitMs
      const deadlineMs = performance.now() + transitMs
      deadlines.push(deadlineMs)
      const headers = { 'caskade-deadline': Math.ceil(deadlineMs + this.#clockOffsetMs) }
      const response = await client.writeLines(body, [...refusalStatuses, ...transientStatuses], replaceQuery, headers)
      if (response.status < 500) deadlines.pop()
      if (response.status === 408) this.#onDeadlineMissed(response, transitMs, deadlineMs)
      return checkResponse(client, response)
    }
    const final = await failover.retry(() => attemptAt(failover.leaders.of(slot)))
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
