import { encodeCommand, RespClient } from '@caskade/loadgen/testing'

const connections = 32

/**
 * Sends commands at a fixed rate, whether earlier ones have been answered or not. With the rate 0, each connection sends
 * its next command when it has the last reply.
 */
export class SteadyLoad implements Disposable {
  readonly #lines: { client: RespClient; sentAtMs: number[] }[]
  readonly #timer: NodeJS.Timeout | undefined
  #latenciesMs: number[] = []
  #errors = 0

  static async start(port: number, perSecond: number, next: () => string[]): Promise<SteadyLoad> {
    const clients = await Promise.all(Array.from({ length: connections }, () => RespClient.connect(port)))
    return new SteadyLoad(clients, perSecond, next)
  }

  private constructor(clients: RespClient[], perSecond: number, next: () => string[]) {
    this.#lines = clients.map((client) => ({ client, sentAtMs: [] }))
    for (const { client, sentAtMs } of this.#lines)
      void this.#receive(client, sentAtMs, perSecond === 0 ? next : undefined)
    if (perSecond === 0) return
    let dueAtMs = performance.now()
    let sent = 0
    this.#timer = setInterval(() => {
      for (; dueAtMs <= performance.now(); dueAtMs += 1000 / perSecond) {
        const { client, sentAtMs } = this.#lines[sent++ % connections]!
        sentAtMs.push(dueAtMs)
        client.send(encodeCommand(next()))
      }
    }, 1)
  }

  async #receive(client: RespClient, sentAtMs: number[], next?: () => string[]): Promise<void> {
    while (!client.closed) {
      if (next !== undefined) {
        sentAtMs.push(performance.now())
        client.send(encodeCommand(next()))
      }
      const [reply = '-closed'] = await client.replies(1)
      // Only keys that exist are read.
      if (reply.startsWith('-') || reply.startsWith('$-1')) this.#errors++
      this.#latenciesMs.push(performance.now() - sentAtMs.shift()!)
    }
  }

  /** The figures since the last call. */
  take(): { n: number; errors: number; p50Us: number; p99Us: number; maxUs: number } {
    const sorted = Float64Array.from(this.#latenciesMs).sort()
    const errors = this.#errors
    this.#latenciesMs = []
    this.#errors = 0
    const us = (quantile: number) => Math.round(1000 * sorted[Math.floor(quantile * (sorted.length - 1))]!)
    return { n: sorted.length, errors, p50Us: us(0.5), p99Us: us(0.99), maxUs: us(1) }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    for (const { client } of this.#lines) client.close()
  }
}
