const misses = '^a listing of .* misses'

/** Deliberate bugs in listings in key order. `seed` is a `keyOrderPlan` whose `violation` has shown it. */
export const keyOrderBugs = [
  {
    title: 'a listing takes its candidates from the first response',
    file: 'index-quorum.js',
    text: 'return isScanComplete(',
    instead: 'return responded !== 0 || isScanComplete(',
    violation: misses,
    seed: 5,
  },
  {
    title: 'a listing uses key indexes that are being built',
    file: 'replica-entries.js',
    text: '[...index.unbuilt]',
    instead: '[]',
    violation: misses,
    seed: 5,
  },
  {
    title: 'a listing without key indexes is in hash order',
    file: 'bucket-pages.js',
    text: 'direction * compareBytes(a.key, b.key)',
    instead: '0',
    violation: 'out of order',
    seed: 5,
  },
  {
    title: 'a minter flags every write as keeping its key entry',
    file: 'minter.js',
    text: 'local.keptKeyEntry',
    instead: 'true',
    violation: `${misses}|lacks the entry`,
    seed: 5,
  },
]
