import { SimulatedRuntime } from '@caskade/engine/testing'
import type { RespClient } from '@caskade/loadgen/testing'
import { vi } from 'vitest'
import { RespConnection } from '../resp/resp-connection.js'

/**
 * Replaces the monotonic clock of the Redis server that `client` is connected to with one that advances only through
 * `work`. Leases and timers keep using real time.
 *
 * In a cluster, a connection splits its next pipeline after a slow reply. A test that needs a pipeline to be submitted
 * in one piece must call this function before its first command.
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
