import type { Store } from '@caskade/engine'
import type { HealthOptions } from '../health/health.js'

/** Returns the `Health` measurements that need the real process and disk. `state` is the node's state store. */
export function healthSources(
  state: Store,
  onSyncFailed: (error: unknown) => void,
): Pick<HealthOptions, 'cpuMs' | 'stateSync'> {
  let synced = 0
  return {
    cpuMs() {
      // Older Node versions report only the CPU time of all threads together.
      const { user, system } =
        (process as { threadCpuUsage?(): NodeJS.CpuUsage }).threadCpuUsage?.() ?? process.cpuUsage()
      return (user + system) / 1000
    },
    stateSync: {
      synced: () => synced,
      sync() {
        state.sync().then(() => synced++, onSyncFailed)
        return synced + 1
      },
    },
  }
}
