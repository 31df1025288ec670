import type { EvictionPolicy, OpenOptions, Store } from '@caskade/engine'
import {
  describeValue,
  type EvictionLimit,
  Evictor,
  envOf,
  evictionPolicies,
  evicts,
  policyWarning,
  prefixLimits,
  RecentReads,
  readMemorySize,
  storeEvictionTarget,
  trackReads,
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
  /**
   * Size limits for key prefixes, such as `{ 'page:': '100mb' }`. Above its limit, the least recently used keys with
   * that prefix are evicted, and no others. A key counts only for its longest prefix, and 0 means no limit.
   * @default no limits
   */
  maxBytes?: Readonly<Record<string, number | string>> | undefined
}

function sizeOf(what: string, size: number | string): number {
  const bytes = typeof size === 'string' ? readMemorySize(size) : size
  if (Number.isSafeInteger(bytes) && bytes >= 0) return bytes
  throw new RangeError(`${what} must be a whole number of bytes, or a size such as '100mb', got ${describeValue(size)}`)
}

/** Validates the cache options, and returns the settings of each evictor. */
export function evictionFrom({
  maxmemory: size = 0,
  maxmemoryPolicy: policy = 'allkeys-lru',
  maxBytes = {},
}: CacheOptions): EvictionLimit[] {
  const whole = { maxmemory: sizeOf('maxmemory', size), policy }
  if (!evictionPolicies.includes(policy))
    throw new TypeError(`maxmemoryPolicy must be one of ${evictionPolicies.join(', ')}, got ${describeValue(policy)}`)
  if (Object.prototype.toString.call(maxBytes) !== '[object Object]')
    throw new TypeError(
      `maxBytes must be an object with a size for each prefix, such as { 'page:': '100mb' }, got ${describeValue(maxBytes)}`,
    )
  const limits = Object.entries(maxBytes).map(([prefix, each]) => ({
    prefix,
    maxBytes: sizeOf(`maxBytes of ${JSON.stringify(prefix)}`, each),
  }))
  return [whole, ...prefixLimits(limits)].filter(evicts)
}

/** The databases that were opened with eviction. */
export const caches: WeakSet<object> = new WeakSet()

/** Starts background eviction. Returns a function to await before closing the store; its promise never rejects. */
export function startEviction(
  store: Store,
  limits: readonly EvictionLimit[],
  { runtime, onEvent }: Pick<OpenOptions, 'onEvent' | 'runtime'>,
  onGarbage: () => void,
): () => Promise<unknown> {
  const env = envOf(store, runtime)
  const reads = new RecentReads(store, () => store.logged!.sequence)
  trackReads(reads, limits)
  const warning = policyWarning(limits[0]!.policy)
  if (warning !== undefined) process.emitWarning(warning, { code: 'CASKADE_LFU_RUNS_AS_LRU' })
  const onError = ({ message: reason }: Error) =>
    onEvent?.({ level: 'warn', name: 'keys-not-evicted', details: { reason } })
  const rules = { onError, endsWithProcess: true }
  const target = storeEvictionTarget(env, { reads, onGarbage })
  const evictors = limits.map((limit) => new Evictor(env.tasks, limit, target, rules))
  let finished: Promise<unknown> | undefined
  return () => (finished ??= Promise.all(evictors.map((evictor) => evictor.finish().catch(onError))))
}
