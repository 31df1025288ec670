import type { IncomingHttpHeaders } from 'node:http'
import { performance } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'

/** A balancer that has sent no check for this long is taken to be gone. */
const silenceMsMax = 5000
const pollIntervalMs = 20

/**
 * Knows whether haproxy sends new connections to this node. With `http-check send-state`, each of its health checks
 * says so.
 */
export class BalancerWatch {
  #inUseUntilMs = 0

  observe(headers: IncomingHttpHeaders): void {
    const state = headers['x-haproxy-server-state']
    if (typeof state === 'string') this.#inUseUntilMs = state.startsWith('UP') ? performance.now() + silenceMsMax : 0
  }

  /** Resolves once haproxy avoids this node, after `timeoutMs`, or when the signal aborts. */
  async untilAvoided(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs
    while (!signal.aborted && performance.now() < Math.min(deadlineMs, this.#inUseUntilMs)) await delay(pollIntervalMs)
  }
}
