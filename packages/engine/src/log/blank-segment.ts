import type { SegmentFile } from '../io/storage.js'
import { framesStart } from './segment-format.js'

/**
 * Returns a placeholder segment with no file and no capacity, for a store that has not written yet. It is used with
 * segment number 0.
 */
export function blankSegment(directory: string): SegmentFile {
  return {
    path: directory,
    capacity: 0,
    bytes: new Uint8Array(framesStart),
    allocated: 0,
    allocate: () => {},
    commit: () => {},
    syncLater: async () => {},
    sync: () => {},
    releasePages: () => false,
    close: () => {},
  }
}
