import type { OutgoingHttpHeaders } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpResponse, NodeClient } from '../node-client.js'
import { checkResponse, type Failover, settleMs, transientStatuses } from './failover.js'

/** Their cause is in the lines. */
const refusalStatuses = [400, 409, 412, 413]

/** Sends lines of NDJSON to the leader of their slot: docs/server/import-and-export.md#when-a-node-fails */
export class LeaderWriter {
  readonly #failover: Failover
  /** The node's clock minus the monotonic clock of this process. */
  #clockOffsetMs: number
  /** The time in which a request must reach its node. It grows on a slow network. */
  #transitMs = 5000
  /** Nodes of 0.3.0 and earlier, which refuse the parameter `replace`. */
  readonly #oldNodes = new WeakSet<NodeClient>()
  #warn: ((message: string) => void) | undefined

  /** `warn` is called once, if a node cannot replace siblings. */
  constructor(failover: Failover, nodeClockMs: number, warn?: (message: string) => void) {
    this.#warn = warn
    this.#failover = failover
    this.#clockOffsetMs = nodeClockMs - performance.now()
  }

  /** `replaces`: false if the lines add siblings to their keys. */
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
        'the node has an earlier release: in buckets with the rule siblings, lines are added to the values of their keys',
      )
      this.#warn = undefined
    }
    return client.writeLines(body, accept, '', headers)
  }

  /** For lines that may be stored twice. Resolves when no failed attempt can overwrite a later write any more. */
  async writeWithRetry(body: Buffer, slot: number): Promise<HttpResponse> {
    const failover = this.#failover
    if (!failover.isCluster) return this.writeOnce(body)
    /** Of the attempts with an unknown outcome. */
    const deadlines: number[] = []
    const final = await failover.retry(async () => {
      const client = failover.leaders.of(slot)
      const transitMs = this.#transitMs
      const deadlineMs = performance.now() + transitMs
      deadlines.push(deadlineMs)
      const headers = { 'caskade-deadline': Math.ceil(deadlineMs + this.#clockOffsetMs) }
      const response = await this.#replace(client, body, [...refusalStatuses, ...transientStatuses], headers)
      if (response.status < 500) deadlines.pop()
      if (response.status === 408) this.#onDeadlineMissed(response, transitMs, deadlineMs)
      return checkResponse(client, response)
    })
    if (deadlines.length > 0) await sleep(Math.max(0, deadlines.at(-1)! - performance.now()) + settleMs)
    return final
  }

  #onDeadlineMissed({ headers }: HttpResponse, transitMs: number, deadlineMs: number): void {
    const nowMs = performance.now()
    // The node's clock is ahead, for example after this machine was suspended.
    if (nowMs < deadlineMs && headers.date !== undefined) this.#clockOffsetMs = Date.parse(headers.date) - nowMs
    this.#transitMs = Math.max(this.#transitMs, nowMs < deadlineMs ? transitMs + 1000 : 2 * transitMs)
  }
}
