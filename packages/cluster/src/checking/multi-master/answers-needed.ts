import type { Level } from '../../port/client-request.js'
import type { Bucket } from './history.js'

/** How many owners must answer a read and acknowledge a write at each level, as the checkers expect it. */
export function answersNeeded({ n, r, w }: Bucket, level: Level): { r: number; w: number; strict: boolean } {
  switch (level) {
    case 'one':
      return { r: 1, w: 1, strict: true }
    case 'quorum':
      return { r, w, strict: true }
    case 'all':
      return { r: n, w: n, strict: true }
    case 'eventual':
      return { r: 1, w, strict: false }
    // `session-reads` checks the promise of a session read. Writes are the same as at `quorum`.
    case 'session':
      return { r: 1, w, strict: true }
  }
}
