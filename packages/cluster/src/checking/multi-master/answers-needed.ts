import type { Level } from '../../port/client-request.js'
import type { Bucket } from './history.js'

/**
 * Returns how many replicas must respond to a read (`r`) and acknowledge a write (`w`) at a consistency level, as the
 * checkers expect.
 */
export function answersNeeded({ n, r, w }: Bucket, level: Level): { r: number; w: number; strict: boolean } {
  switch (level) {
    case 'one':
      return { r: 1, w: 1, strict: true }
    case 'quorum':
      return { r, w, strict: true }
    case 'all':
      return { r: n, w: n, strict: true }
    // It waits for w nodes only while that many respond, which a client cannot know.
    case 'eventual':
      return { r: 1, w: 1, strict: false }
    // The `session-reads` checker verifies the guarantee of session reads. Session writes behave as at `quorum`.
    case 'session':
      return { r: 1, w, strict: true }
  }
}
