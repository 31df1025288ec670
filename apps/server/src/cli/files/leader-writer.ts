import { setTimeout as sleep } from 'node:timers/promises'
import type { Answer } from '../node-client.js'
import { checkAnswer, type Failover, settleMs, transientStatuses } from './failover.js'

/** Their cause is in the lines. */
const refusals = [400, 409, 412, 413]

/** Sends lines of NDJSON to the leader of their slot: docs/server/import-and-export.md#when-a-node-fails */
export class LeaderWriter {
  readonly #failover: Failover
  /** The node's clock minus the monotonic clock of this process. */
  #clockOffsetMs: number
  /** The time in which a request must reach its node. It grows on a slow network. */
  #transitMs = 5000

  constructor(failover: Failover, nodeClockMs: number) {
    this.#failover = failover
    this.#clockOffsetMs = nodeClockMs - performance.now()
  }

  once(body: Buffer): Promise<Answer> {
    return this.#failover.leaders.fallback.writeLines(body, refusals)
  }

  /** For lines that may be stored twice. Resolves when no failed attempt can overwrite a later write any more. */
  async retried(body: Buffer, slot: number): Promise<Answer> {
    const failover = this.#failover
    if (!failover.isCluster) return this.once(body)
    /** Of the attempts with an unknown outcome. */
    const deadlines: number[] = []
    const final = await failover.retry(async () => {
      const client = failover.leaders.of(slot)
      const transitMs = this.#transitMs
      const deadlineMs = performance.now() + transitMs
      deadlines.push(deadlineMs)
      const headers = { 'caskade-deadline': Math.ceil(deadlineMs + this.#clockOffsetMs) }
      const answer = await client.writeLines(body, [...refusals, ...transientStatuses], '', headers)
      if (answer.status < 500) deadlines.pop()
      if (answer.status === 408) this.#noteLate(answer, transitMs, deadlineMs)
      return checkAnswer(client, answer)
    })
    if (deadlines.length > 0) await sleep(Math.max(0, deadlines.at(-1)! - performance.now()) + settleMs)
    return final
  }

  #noteLate({ headers }: Answer, transitMs: number, deadlineMs: number): void {
    const nowMs = performance.now()
    // The node's clock is ahead, for example after this machine was suspended.
    if (nowMs < deadlineMs && headers.date !== undefined) this.#clockOffsetMs = Date.parse(headers.date) - nowMs
    this.#transitMs = Math.max(this.#transitMs, nowMs < deadlineMs ? transitMs + 1000 : 2 * transitMs)
  }
}
