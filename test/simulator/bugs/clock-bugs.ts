/* Deliberate bugs that let an unconfirmed clock spread. They span the server and the cluster: see `chaos/bug-main.ts`. */

interface ClockBug {
  readonly title: string
  readonly file: string
  readonly text: string
  readonly instead: string
  /** Matches the violation that the bug must cause. */
  readonly violation: string
}

export const clockBugs: readonly ClockBug[] = [
  {
    title: 'a request makes the node trust its clock',
    file: 'health/health.js',
    text: 'presentMembers(topology()).size < 3',
    instead: 'true',
    violation: 'clocks: partition time',
  },
  {
    title: 'a write computes its expiry before it waits for a peer',
    file: 'quorum-run.js',
    text: `this.request.access === 'read')`,
    instead: 'true)',
    violation: 'clocks: record',
  },
  {
    title: 'a batch computes its expiry times before it waits for a peer',
    file: 'multi-master-route.js',
    text: 'if (isKnown)',
    instead: 'if (true)',
    violation: 'clocks: record: batch',
  },
  {
    title: "a guess advances the node's hybrid clock",
    file: 'hybrid-clock.js',
    text: 'Object.assign(new HybridClock(this.#maxSkewMs), this)',
    instead: 'this',
    violation: 'clocks: record',
  },
  {
    title: 'an isolated write gets the lower bound as its timestamp',
    file: 'local-replica.js',
    text: 'this.#clock.raisedCopy(guessMs)',
    instead: 'this.#clock',
    violation: 'clocks: record',
  },
  {
    title: 'an isolated node computes a TTL from its lower bound',
    file: 'request-clock.js',
    text: 'Math.max(records.clock.now(), clusterClock?.guessMs ?? 0)',
    instead: 'records.clock.now()',
    violation: 'clocks: (record|TTL|expiry)',
  },
  {
    title: 'a write at the level eventual waits for a peer',
    file: 'request-intake.js',
    text: `level === 'eventual' ? 1 :`,
    instead: 'false ? 1 :',
    violation: 'clocks: availability',
  },
  {
    title: 'a timeline begins by a clock that was corrected meanwhile',
    file: 'cluster-clock.js',
    text: 'this.startCorrectionMs += Math.round(jumpMs)',
    instead: '',
    violation: 'clocks: timeline',
  },
  {
    title: 'marks get their time from the guess',
    file: 'publication.js',
    text: 'setTime(now.wallMs)',
    instead: 'setTime(now.guessMs ?? now.wallMs); this.#earlyMarks.onTimer = () => {}',
    violation: 'states \\d+ ms',
  },
]
