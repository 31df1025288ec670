import { inFile } from './strong-bugs.js'

/** Deliberate bugs in changes of a bucket's quorums. The simulator must find each. */
export const quorumBugs = {
  'an interim write need not contain an earlier write quorum': inFile('bucket-changes.js')(
    'Math.min(n - w, bucket.n - bucket.w)',
    '(n - w)',
  ),
}
