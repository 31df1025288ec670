import { versionMin } from '../bytes/hybrid-time.js'
import type { WriteOptions } from '../interface/store.js'

/**
 * Returns the write options that store `stamp` with a record: as its write time if below `versionMin`, and otherwise as
 * its version.
 */
export const stampOptions = (stamp: number): WriteOptions =>
  stamp < versionMin ? { writtenAt: stamp } : { version: stamp }
