import type { StoreClock } from '../../interface/store.js'
import { addKeys, type CensusScope, emptyCensus, type KeyCount } from '../../store-parts/key-census.js'
import { Pause, type Steps } from '../../store-parts/listing.js'
import type { LsmReads } from '../lsm-reads.js'
import type { Memtable } from '../memtable/memtable.js'
import type { MemtableLog } from '../memtable-log.js'
import type { LiveTable } from '../version/live-table.js'
import type { Version } from '../version/version.js'
import type { VersionSet } from '../version-set.js'
import { censusLimits, type PlannedTable, planCensus } from './census-plan.js'
import type { KeySample, SampledKey } from './key-sample.js'
import { MemtableSampler } from './memtable-sampler.js'
import { sampleTable, type TableSamples } from './table-sampler.js'

/**
 * Budget of point lookups that one key count estimate may use to check whether sampled keys are live. It is divided
 * among all key samples.
 */
const lookupsMax = 512
/** Minimum number of point lookups that each key sample may use to check whether its keys are still live. */
const lookupsMin = 4
/** Reading this many value bytes is charged to the lookup budget as one additional lookup. */
const bytesPerLookup = 8192

interface WeightedSamples extends TableSamples {
  readonly weight: number
}

/**
 * The progress of sampling one table's keys. Concurrent key count estimates advance the same generator, so the table is
 * read only once.
 */
interface TableSampling {
  readonly steps: Steps<TableSamples>
  result?: TableSamples
}

/**
 * Estimates the number of live keys in an LSM store without sorting or merging. For `keyCensus`, `LsmStore` keeps one
 * instance that counts all keys and one that counts expiring keys.
 *
 * Every memtable and a subset of the tables each supply a key count and a key sample, which are cached between calls.
 * Point lookups then determine the fraction of each sample that has not been overwritten, deleted or expired.
 */
export class LsmCensus {
  readonly #scope: CensusScope
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #clock: StoreClock
  readonly #reads: () => LsmReads
  readonly #samplers = new WeakMap<Memtable, MemtableSampler>()
  readonly #plans = new WeakMap<Version, PlannedTable<LiveTable>[]>()
  /**
   * Caches the finished or unfinished key sample of each table that is chosen for sampling. The map's keys are the
   * table readers.
   */
  #samplings = new WeakMap<object, TableSampling>()

  /** `reads` returns the store's read path, and throws once the store is closed. */
  constructor(scope: CensusScope, log: MemtableLog, versionSet: VersionSet, clock: StoreClock, reads: () => LsmReads) {
    this.#scope = scope
    this.#log = log
    this.#versionSet = versionSet
    this.#clock = clock
    this.#reads = reads
  }

  *run(): Steps<KeyCount[]> {
    this.#reads()
    const { sequence } = this.#log
    const version = this.#versionSet.version.retain()
    const memtables = [...this.#log.sealed, this.#log.active].map((memtable) => memtable.retain())
    try {
      const sources: WeightedSamples[] = []
      for (const memtable of memtables.toReversed()) {
        const sampler = this.#samplers.getOrInsertComputed(memtable, () => new MemtableSampler())
        yield* sampler.catchUp(memtable, this.#scope)
        sources.push({ samples: sampler.samples, weight: 1 })
      }
      for (const [planned, sampling] of this.#samplingsOf(version))
        sources.push({ ...(yield* finish(sampling)), weight: planned.weight })
      return yield* this.#countLive(sources, sequence)
    } finally {
      for (const each of [version, ...memtables]) this.#versionSet.guard.contain(() => each.release())
    }
  }

  /**
   * Returns the tables to sample in `version`, each with its cached or new sampling state. Evicts the cached state of
   * all other tables.
   */
  #samplingsOf(version: Version): [PlannedTable<LiveTable>, TableSampling][] {
    const plan = this.#plans.getOrInsertComputed(version, () => planCensus(version.tables(), this.#scope, censusLimits))
    const previous = this.#samplings
    this.#samplings = new WeakMap()
    return plan.map((planned) => {
      const { reader } = planned.table
      const sampling = previous.get(reader) ?? { steps: sampleTable(planned, this.#scope) }
      this.#samplings.set(reader, sampling)
      return [planned, sampling]
    })
  }

  *#countLive(sources: readonly WeightedSamples[], sequence: number): Steps<KeyCount[]> {
    const now = this.#clock.now()
    const strata = sources
      .filter(({ unseenExpiry = Infinity }) => unseenExpiry > now)
      .flatMap(({ samples, ...source }) =>
        Array.from(samples, ([database, sample]) => ({
          ...source,
          database,
          sample,
          keys: source.weight * sample.count,
        })),
      )
      .filter(({ keys }) => keys > 0)
    const allKeys = strata.reduce((sum, { keys }) => sum + keys, 0)
    const census = emptyCensus()
    for (const { database, sample, keys, unseenExpiry } of strata) {
      const live = yield* this.#liveFraction(sample, Math.max(lookupsMin, (lookupsMax * keys) / allKeys), sequence)
      if (live.keys > 0) addKeys(census[database]!, keys * live.keys, unseenExpiry ?? live.expirySum / live.keys)
    }
    return census
  }

  /**
   * Estimates the fraction of the sampled keys that are still live. The result's `keys` field holds that fraction, not
   * a count. Writes after `sequence` are ignored, because otherwise a frequently written key would always count as
   * overwritten.
   */
  *#liveFraction(sample: KeySample, lookups: number, sequence: number): Steps<KeyCount> {
    const { count, longestLived } = sample
    const live: KeyCount = { keys: 0, expirySum: 0 }
    let [checked, cost] = [0, 0]
    const isLive = ({ key, sequence: sampled }: SampledKey): boolean => {
      const found = this.#reads().recordAt(key, Math.max(sequence, sampled))
      cost += 1 + Math.floor(found === undefined ? 0 : (found.valueEnd - found.valueStart) / bytesPerLookup)
      return found?.sequence === sampled
    }
    for (const sampled of sample.keys.slice(0, Math.ceil(lookups))) {
      if (cost >= lookups) break
      checked++
      if (isLive(sampled)) addKeys(live, 1, sampled.expiresAt)
      yield new Pause(undefined, 4)
    }
    if (live.keys > 0) return { keys: live.keys / checked, expirySum: live.expirySum / checked }
    // None of the checked keys is live, but keys outside the sample may be. After many deletions in a memtable, for
    // example, the sample may contain none of the remaining keys. So also look up the key with the latest expiry time.
    const fraction = checked === 0 ? 1 : Math.min(1, 1 / count)
    if (longestLived === undefined ? checked === 0 : isLive(longestLived))
      addKeys(live, fraction, longestLived?.expiresAt ?? this.#clock.now())
    return live
  }
}

function* finish(sampling: TableSampling): Steps<TableSamples> {
  while (sampling.result === undefined) {
    const step = sampling.steps.next()
    // A generator that has earlier thrown on a corrupt table now ends without a value. Store an empty sample in that
    // case, so that later key count estimates leave the table out.
    if (step.done) sampling.result = step.value ?? { samples: new Map() }
    else yield step.value
  }
  return sampling.result
}
