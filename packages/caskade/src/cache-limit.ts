import type { EvictionPolicy, EvictionSettings, OpenOptions, Store } from '@caskade/engine'
import {
  Evictor,
  envOf,
  evictionPolicies,
  evicts,
  policyWarning,
  RecentReads,
  ranksByUse,
  readMemorySize,
  storeEvictionTarget,
} from '@caskade/engine/internal'

/** They make a directory a cache, for as long as it is open. */
export interface CacheOptions {
  /**
   * Above so many bytes of keys and values, keys are deleted in the background. Also a text such as
   * `'100mb'`. 0 or absent: nothing is evicted.
   */
  maxmemory?: number | string | undefined
  /**
   * As in Redis. Default `allkeys-lru`. The `volatile-` policies spare keys without an expiry, and `volatile-ttl` evicts the
   * nearest expiry first. The LFU policies run as LRU, with a warning.
   */
  maxmemoryPolicy?: EvictionPolicy | undefined
}

/** `undefined`: eviction is off. */
export function evictionFrom({
  maxmemory: size = 0,
  maxmemoryPolicy: policy = 'allkeys-lru',
}: CacheOptions): EvictionSettings | undefined {
  const maxmemory = typeof size === 'string' ? readMemorySize(size) : size
  if (!Number.isSafeInteger(maxmemory) || maxmemory < 0)
    throw new RangeError(`maxmemory is a whole number of bytes, or a text such as '100mb', not ${String(size)}`)
  if (!evictionPolicies.includes(policy))
    throw new TypeError(`maxmemoryPolicy is one of ${evictionPolicies.join(', ')}, not ${String(policy)}`)
  return evicts({ maxmemory, policy }) ? { maxmemory, policy } : undefined
}

/** The databases that were opened with eviction. */
export const caches: WeakSet<object> = new WeakSet()

/** Returns what to await before the store is closed. It does not reject. */
export function startEviction(
  store: Store,
  settings: EvictionSettings,
  { runtime, onEvent }: Pick<OpenOptions, 'onEvent' | 'runtime'>,
  onGarbage: () => void,
): () => Promise<void> {
  const env = envOf(store, runtime)
  const reads = new RecentReads(store, () => store.logged!.sequence)
  if (ranksByUse(settings.policy)) reads.start(settings.maxmemory)
  const warning = policyWarning(settings.policy)
  if (warning !== undefined) process.emitWarning(warning, { code: 'CASKADE_LFU_RUNS_AS_LRU' })
  const onError = ({ message: reason }: Error) =>
    onEvent?.({ level: 'warn', name: 'keys-not-evicted', details: { reason } })
  const rules = { onError, endsWithProcess: true }
  const evictor = new Evictor(env.tasks, settings, storeEvictionTarget(env, { reads, onGarbage }), rules)
  let finished: Promise<void> | undefined
  return () => (finished ??= evictor.finish().catch(onError))
}
