import type { Store } from '@caskade/engine'
import type { HealthOptions } from '../health/health.js'

/** Returns the `Health` measurements that need the real process and disk. `state` is the node's state store. */
export function healthSources(
  state: Store,
  onSyncFailed: (error: unknown) => void,
): Pick<HealthOptions, 'cpuMs' | 'stateSync'> {
  let [started, synced] = [0, 0]
  return {
    cpuMs() {
      const { user, system } = process.threadCpuUsage()
      return (user + system) / 1000
    },
    stateSync: {
      synced: () => synced,
      sync() {
        const count = ++started
        state.sync().then(() => {
          synced = Math.max(synced, count)
        }, onSyncFailed)
        return count
      },
    },
  }
}
