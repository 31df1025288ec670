import type { EvictionPolicy, EvictionSettings, OpenOptions, Store } from '@caskade/engine'
import {
  describeValue,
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

/**
 * Options that turn an embedded database into a size-limited cache. They are not persisted: pass them to every `open`.
 */
export interface CacheOptions {
  /**
   * Size limit for live keys and values, in bytes or as a string with a Redis unit, such as `'100mb'`. Above the limit,
   * keys are evicted in the background. It bounds neither memory nor disk usage. 0 disables eviction.
   * @default 0
   */
  maxmemory?: number | string | undefined
  /**
   * Which keys to evict above `maxmemory`, as in Redis. The `volatile-` policies evict only keys with an expiry, and
   * `volatile-ttl` evicts the nearest expiry first. The LFU policies run as LRU, and emit a process warning.
   * @default 'allkeys-lru'
   */
  maxmemoryPolicy?: EvictionPolicy | undefined
}

/** Validates the cache options and returns the eviction settings, or `undefined` if eviction is off. */
export function evictionFrom({
  maxmemory: size = 0,
  maxmemoryPolicy: policy = 'allkeys-lru',
}: CacheOptions): EvictionSettings | undefined {
  const maxmemory = typeof size === 'string' ? readMemorySize(size) : size
  if (!Number.isSafeInteger(maxmemory) || maxmemory < 0)
    throw new RangeError(
      `maxmemory must be a whole number of bytes, or a size such as '100mb', got ${describeValue(size)}`,
    )
  if (!evictionPolicies.includes(policy))
    throw new TypeError(`maxmemoryPolicy must be one of ${evictionPolicies.join(', ')}, got ${describeValue(policy)}`)
  return evicts({ maxmemory, policy }) ? { maxmemory, policy } : undefined
}

/** The databases that were opened with eviction. */
export const caches: WeakSet<object> = new WeakSet()

/** Starts background eviction. Returns a function to await before closing the store; its promise never rejects. */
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
