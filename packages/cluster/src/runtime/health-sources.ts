import type { Store } from '@caskade/engine'
import type { HealthOptions } from '../health/health.js'

/** The measurements of `Health` that need the real process and disk. `state`: the store with the node's own state. */
export function healthSources(
  state: Store,
  onSyncFailed: (error: unknown) => void,
): Pick<HealthOptions, 'cpuMs' | 'stateSync'> {
  let synced = 0
  return {
    cpuMs() {
      // Older versions of Node only count all threads together.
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
