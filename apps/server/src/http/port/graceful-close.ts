import type { Server } from 'node:http'
import { performance } from 'node:perf_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { HttpLimits } from '../../config/http-limits.js'

/* Closes HTTP servers without resetting a connection on which a request may be on its way. */

const sweepIntervalMs = 50

export interface Closable {
  destroy(): void
}

/** What `Server.listen` takes to listen on another server's socket. */
export interface ListeningSocket {
  readonly handle: object
}

export const closeGraceMs = (limits: HttpLimits, drainMs: number): number => Math.min(limits.closeGraceMs, drainMs / 4)

/**
 * Resolves once the servers have accepted all waiting connections, or after `timeoutMs`. Close them in the same turn:
 * the kernel resets what is still in a listener's queue, although its client may have sent a request.
 */
export async function untilAccepted(servers: readonly Server[], timeoutMs: number): Promise<void> {
  const turn = { hasAccepted: false }
  const onConnection = () => (turn.hasAccepted = true)
  for (const server of servers) server.on('connection', onConnection)
  await nextTurn()
  const startMs = performance.now()
  for (let turnStartMs = startMs; turnStartMs - startMs < timeoutMs;) {
    turn.hasAccepted = false
    await nextTurn()
    const nowMs = performance.now()
    // A connection may have arrived since the turn polled the listener. So wait for a short turn, and settle for a
    // longer one as time passes.
    if (!turn.hasAccepted && nowMs - turnStartMs < 0.1 + (nowMs - startMs) / 100) break
    turnStartMs = nowMs
  }
  for (const server of servers) server.off('connection', onConnection)
}

/**
 * Stops listening, and closes each connection once `idle` has listed it for `graceMs`. Resolves when all connections
 * are closed. From now on, the server's responses must have `Connection: close`.
 */
export async function closeServer(server: Server, idle: () => Closable[], graceMs: number): Promise<void> {
  let idleMs = new Map<Closable, number>()
  const sweep = () => {
    idleMs = new Map(idle().map((each) => [each, (idleMs.get(each) ?? -sweepIntervalMs) + sweepIntervalMs]))
    for (const [connection, ms] of idleMs) if (ms >= graceMs) connection.destroy()
  }
  // `close` calls this. Node's implementation has no grace period, and cuts off partly sent responses.
  server.closeIdleConnections = () => {}
  const closed = new Promise((resolve) => server.close(resolve))
  sweep()
  // Timers run before input is read, so a sweep right in the timer could miss a request.
  const timer = setInterval(() => setImmediate(sweep), sweepIntervalMs)
  await closed
  clearInterval(timer)
}
