import { type SizingOptions, StoreSizer } from '../log/store-sizer.js'
import { type GrowthOptions, sizesFor } from './compaction/growth-policy.js'
import type { PolicyOptions } from './compaction/policy-tables.js'
import { LiveData } from './garbage/live-data.js'
import type { MemtableLog } from './memtable-log.js'
import type { VersionSet } from './version-set.js'

/** The garbage that one memtable may hold, as a fraction of the live data. */
const liveShare = 1 / 8

/** Derives an LSM store's memtable size and compaction policy from its live data. See docs/reference/disk-use.md. */
export class LsmSizes {
  readonly liveData: LiveData
  readonly sizer: StoreSizer
  readonly #versionSet: VersionSet
  readonly #options: GrowthOptions & SizingOptions

  constructor(log: MemtableLog, versionSet: VersionSet, clock: () => number, options: GrowthOptions & SizingOptions) {
    this.#versionSet = versionSet
    this.#options = options
    this.liveData = new LiveData(log, versionSet, clock, options)
    log.sampler = this.liveData
    const usage = () => this.liveData.usage
    this.sizer = new StoreSizer({ ...options, log, liveShare, usage, fullBytes: () => this.full.memtableBytes })
  }

  /** The sizes of a store whose writes make no garbage. */
  get full(): ReturnType<typeof sizesFor> {
    const { bytes } = this.#versionSet
    return sizesFor(this.sizer.isLimiting ? Math.min(bytes, this.sizer.usage.liveBytes) : bytes, this.#options)
  }

  get policy(): PolicyOptions {
    const { sizer, liveData } = this
    const { liveBytes } = sizer.measure()
    const { policy } = this.full
    if (!sizer.isLimiting) return policy
    const { idleSegmentGarbage, segmentGarbage } = sizer
    const { level0Tables } = policy
    const garbageMax = sizer.isIdle
      ? Math.max(level0Tables * liveShare * liveBytes, idleSegmentGarbage)
      : level0Tables * Math.max(idleSegmentGarbage, segmentGarbage)
    const isLevel0Due = liveData.level0Garbage >= garbageMax
    const subcompactionBytesMax = Math.max(
      liveBytes / 2,
      level0Tables * Math.max(idleSegmentGarbage, sizer.segmentBytes),
    )
    const memtableBytes = sizer.isResizing ? Math.max(idleSegmentGarbage, this.#options.memtableBytes) : undefined
    return { ...policy, isLevel0Due, subcompactionBytesMax, memtableBytes }
  }
}
