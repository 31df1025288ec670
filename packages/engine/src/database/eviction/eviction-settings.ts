import type { EvictionPolicy, EvictionSettings } from '../../interface/catalog.js'

export const evictionPolicies: readonly EvictionPolicy[] = [
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'noeviction',
]

export const noEviction: EvictionSettings = { maxmemory: 0, policy: 'noeviction' }

/**
 * Returns whether these settings enable eviction. An unknown policy, such as one from a later release, evicts nothing.
 */
export const evicts = ({ maxmemory, policy }: EvictionSettings): boolean =>
  maxmemory > 0 && policy !== 'noeviction' && evictionPolicies.includes(policy)

export const mayEvict = ({ policy }: EvictionSettings, expiresAt: number): boolean =>
  expiresAt !== 0 || policy.startsWith('allkeys-')

export const ranksByUse = (policy: EvictionPolicy): boolean => /-l[rf]u$/.test(policy)

/** The warning for a policy that is accepted for compatibility with Redis, but not implemented. */
export const policyWarning = (policy: EvictionPolicy): string | undefined =>
  policy.endsWith('-lfu')
    ? `the eviction policy ${policy} runs as ${policy.replace('-lfu', '-lru')}: Caskade has no LFU, and evicts the least recently used keys (LRU)`
    : undefined

export const areSameSettings = (a: EvictionSettings, b: EvictionSettings): boolean =>
  a.maxmemory === b.maxmemory && a.policy === b.policy

/** Parses a size with Redis's units, such as `100mb`, into bytes. Returns `NaN` if the text is invalid. */
export function readMemorySize(text: string): number {
  const parts = /^([0-9]+)(b|k|kb|m|mb|g|gb)?$/i.exec(text)
  if (parts === null) return Number.NaN
  const units: Record<string, number> = { b: 1, k: 1e3, kb: 1024, m: 1e6, mb: 1024 ** 2, g: 1e9, gb: 1024 ** 3 }
  return Number(parts[1]) * units[(parts[2] ?? 'b').toLowerCase()]!
}
