/* Deliberate bugs in the publication of multi-master changes. See `chaos/bug-main.ts`. */

interface ChangeBug {
  readonly title: string
  readonly file: string
  readonly text: string
  readonly instead: string
  readonly also?: readonly Pick<ChangeBug, 'file' | 'text' | 'instead'>[]
  /** The search begins with this seed, which has found the bug before. */
  readonly seed: number
  readonly violation: string
}

const missing = 'is unpublished|but has had|the mirror has'

export const changeBugs: readonly ChangeBug[] = [
  {
    title: 'a mark is dropped if it cannot be published now',
    file: 'changes/marks.js',
    text: 'const group = this.spilled.add(mark, true);',
    instead: 'const group = {};',
    seed: 55,
    violation: missing,
  },
  {
    title: 'a restart forgets the marks',
    file: 'changes/publication.js',
    text: 'this.#marks.load();',
    instead: '',
    seed: 37,
    violation: missing,
  },
  {
    title: 'a confirmation clears the mark of a key that has changed since',
    file: 'mark-sender.js',
    text: 'mark.high === high && mark.low === low',
    instead: 'true',
    seed: 11,
    violation: missing,
  },
  {
    title: 'a leader confirms a batch that it could not commit',
    file: 'history-appends.js',
    text: "done(outcome === 'ok' && readResult(reply).result === 'done')",
    instead: 'done(true)',
    seed: 542,
    violation: missing,
  },
  {
    title: 'a leader publishes the record of one replica',
    file: 'majority-read.js',
    text: 'r: conditionalQuorum(bucket),',
    instead: 'r: 1,',
    also: [{ file: 'majority-read.js', text: 'isForUpdate: true', instead: 'isForUpdate: false' }],
    seed: 182,
    violation: `go back|${missing}`,
  },
  {
    title: 'a node that learns late of the history does not scan its store',
    file: 'mark-scan.js',
    text: 'stampMs > afterMs',
    instead: 'false',
    seed: 215,
    violation: missing,
  },
  {
    title: 'a reader gets the resets of all buckets',
    file: 'change-selection.js',
    text: 'scopeOverlaps(value, prefix)',
    instead: 'true',
    seed: 46,
    violation: 'no fault explains the reset',
  },
  {
    title: 'a reader gets no reset of its own bucket',
    file: 'change-selection.js',
    text: 'scopeOverlaps(value, prefix)',
    instead: 'value.length === 0',
    seed: 86,
    violation: `go back|${missing}`,
  },
  {
    title: 'the lag of a bucket includes that of the others',
    file: 'publication-lag.js',
    text: 'coversBucket(topology, prefix, bucket)',
    instead: 'true',
    seed: 6,
    violation: 'no fault explains that',
  },
]
