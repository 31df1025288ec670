import { inFile } from './strong-bugs.js'

/** Deliberate bugs in changes of a bucket's quorums. The simulator must find each. */
export const quorumBugs = {
  'an interim write need not contain an earlier write quorum': inFile('bucket-settings.js')(
    'Math.min(n - w, bucket.n - bucket.w)',
    '(n - w)',
  ),
}

/** Deliberate bugs in `eventual` writes. */
export const eventualBugs = {
  'an eventual write does not wait for reachable nodes': inFile('minter.js')(
    'if (missing === 0)',
    'return 1; if (false)',
  ),
  'an eventual write waits for unreachable nodes': inFile('minter.js')('missing, w) ? w : 1', 'missing, w) ? w : w'),
}

/** Deliberate bugs in buckets whose quorums do not overlap. */
export const smallQuorumBugs = {
  listing: { 'differing keys are read at r replicas': inFile('request-intake.js')('request.widensTo', 'undefined') },
  change: {
    'a change to overlapping quorums copies nothing': inFile('bucket-settings.js')(
      'return restartMoves({ ...topology, buckets })',
      'return { ...topology, buckets: bucketsWith({ n, r, w }) }',
    ),
  },
}
