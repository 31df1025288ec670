import { compareBytes, prefixSuccessor } from '../../bytes/bytes.js'
import type { BucketLimit, EvictionSettings } from '../../interface/catalog.js'
import { databaseOfKey } from '../../keys/database-key-format.js'
import { hasPrefix, type RecentReads } from '../recent-reads.js'
import { ranksByUse } from './eviction-settings.js'

/** The settings of one evictor. With `prefix`, it counts and evicts only those keys of database 0 that have no `nested` prefix. */
export interface EvictionLimit extends EvictionSettings {
  readonly prefix?: string | undefined
  readonly nested?: readonly string[] | undefined
}

/** Returns the settings for each limit. A key belongs only to the one with its longest prefix, and 0 means no limit. */
export const prefixLimits = (limits: readonly BucketLimit[]): EvictionLimit[] =>
  limits
    .filter(({ maxBytes }) => maxBytes > 0)
    .map(({ prefix, maxBytes, nested = [] }) => {
      const inner = limits.map((each) => each.prefix).filter((each) => each !== prefix && each.startsWith(prefix))
      return { maxmemory: maxBytes, policy: 'allkeys-lru', prefix, nested: [...new Set([...nested, ...inner])] }
    })

/** Tracks the reads that these limits need, or none. */
export function trackReads(reads: RecentReads, limits: readonly EvictionLimit[]): void {
  const ranking = limits.filter(({ policy }) => ranksByUse(policy))
  const bytes = ranking.reduce((sum, { maxmemory }) => sum + maxmemory, 0)
  const prefixes = ranking.flatMap(({ prefix }) => (prefix === undefined ? [] : [Buffer.from(prefix)]))
  if (ranking.length === 0) reads.stop()
  else reads.start(bytes, prefixes.length === ranking.length ? prefixes : undefined)
}

/** The keys of a limit that has a prefix. */
export class LimitedKeys {
  readonly #prefix: Buffer
  readonly #nested: readonly Buffer[]

  constructor(prefix: string, nested: readonly string[] = []) {
    this.#prefix = Buffer.from(prefix)
    this.#nested = nested.map((each) => Buffer.from(each)).sort(compareBytes)
  }

  has(key: Uint8Array): boolean {
    const matches = (prefix: Uint8Array): boolean => hasPrefix(key, 0, key.length, prefix)
    return matches(this.#prefix) && !this.#nested.some(matches) && databaseOfKey(key) === 0
  }

  /** The ranges that have these keys, in ascending order. */
  get ranges(): { gte: Uint8Array; lt: Uint8Array | undefined }[] {
    const ranges: LimitedKeys['ranges'] = []
    let gte: Uint8Array = this.#prefix
    for (const nested of this.#nested) {
      if (compareBytes(nested, gte) < 0) continue
      ranges.push({ gte, lt: nested })
      // UTF-8 has no byte 0xff, so each prefix has a successor.
      gte = prefixSuccessor(nested)!
    }
    return [...ranges, { gte, lt: prefixSuccessor(this.#prefix) }]
  }
}
