import type { Operation } from './operations.js'
import type { SeededRandom } from './seeded-random.js'

const keyCount = 400
const keyAt = (index: number): string => `key ${String(index).padStart(3, '0')}`

/** Every key that `layoutOperations` uses. */
export const layoutKeys: readonly string[] = Array.from({ length: keyCount }, (_, index) => keyAt(index))

/**
 * Generates operations that give a small LSM store the layout of a large one: independently compacted key ranges with
 * several sorted runs, tombstones above the records that they delete, and narrow, partly overlapping tables in level 0.
 * Each write burst, ingest and compaction has its own key range.
 */
export function* layoutOperations(random: SeededRandom, steps: number): Generator<Operation> {
  // Random text does not compress, so the sizes of tables are predictable.
  const value = (): string => Array.from({ length: 8 }, () => random.next().toString(36).slice(2)).join('')
  const put = (key: string): Operation => ({ type: 'put', key, value: value(), tag: 0, expiresIn: 0, stamp: 'none' })
  yield* layoutKeys.map(put)
  yield { type: 'compact' }
  for (let step = 0; step < steps; step++) {
    const width = random.pick([2, 8, 30, 100, keyCount])
    const first = random.below(keyCount - width + 1)
    const [lower, upper] = [keyAt(first), keyAt(first + width)]
    const keys = layoutKeys.slice(first, first + width).filter(() => random.chance(Math.min(0.7, 25 / width)))
    const roll = random.next()
    if (roll < 0.55) {
      const deletedShare = random.pick([0, 0.3, 0.3, 1])
      for (const key of keys) yield random.chance(deletedShare) ? { type: 'delete', key } : put(key)
      if (random.chance(0.8)) yield { type: 'flush' }
    } else if (roll < 0.75) yield { type: 'ingest', records: keys.map((key) => ({ key, value: value() })) }
    else if (roll < 0.84) yield { type: 'compact-part', lower, upper: keyAt(first + Math.min(width, 30)) }
    else if (roll < 0.88 && width <= 30) yield { type: 'delete-range', lower, upper, shape: 'within', fails: false }
    else if (roll < 0.92) yield { type: 'pass', milliseconds: 2000 }
    else if (roll < 0.94) yield { type: 'reopen' }
    else yield { type: random.pick(['snapshot', 'close-snapshot', 'close-snapshot', 'read-snapshot']), at: 0 }
  }
}
