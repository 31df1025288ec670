import { SimulatedRuntime } from '@caskade/engine/testing'
import type { RespClient } from '@caskade/loadgen/testing'
import { vi } from 'vitest'
import { RespConnection } from '../resp/resp-connection.js'

/**
 * Gives the server that `client` is connected to a simulated monotonic clock for Redis commands. That clock advances
 * only when the test calls the returned `work` function. Leases and timers keep using real time.
 *
 * In a cluster, a slow reply makes a connection submit its next pipeline in several parts. A test that needs a pipeline
 * to be submitted in one piece must therefore call this function before its first command.
 */
export async function simulateRespClock(client: RespClient): Promise<Pick<SimulatedRuntime, 'work'>> {
  const stats = vi.spyOn(RespConnection.prototype, 'stats')
  try {
    await client.call('CLIENT', 'INFO')
    const { node } = (stats.mock.contexts[0] as RespConnection).session
    const clock = new SimulatedRuntime()
    clock.work(node.monotonic())
    Object.assign(node, { monotonic: clock.nowMs })
    return clock
  } finally {
    stats.mockRestore()
  }
}
