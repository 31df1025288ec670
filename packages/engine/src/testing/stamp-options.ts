import { versionMin } from '../bytes/hybrid-time.js'
import type { WriteOptions } from '../store.js'

/** Returns the write options that give a record this stamp, which is either a write time or a version. */
export const stampOptions = (stamp: number): WriteOptions =>
  stamp < versionMin ? { writtenAt: stamp } : { version: stamp }
