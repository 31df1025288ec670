import { cacheBugs } from '../support/cache-bugs.js'

const stalePages = /do not fit|differs? from|undone write|is damaged/

export interface AgreementBug {
  readonly title: string
  /** In the compiled module whose path ends with `file`, `instead` stands for `text`. */
  readonly file: string
  readonly text: string
  readonly instead: string
  /** Where it shows. This kind of round is repeated until it does. */
  readonly ground: 'embedded' | 'alone' | 'cluster' | 'buckets'
  readonly round: string
  readonly disagreement: RegExp
}

/** Mistakes that the test of agreement must find, by their kind. A short run has the first of each kind. */
export const agreementBugs: Record<string, readonly AgreementBug[]> = {
  'an attribute is lost or added on a rarer route': [
    {
      title: 'the history lacks the expiries that a transaction writes in other partitions',
      file: 'journal/command-view.js',
      text: 'expiresAt, isDelete ? asDeletion',
      instead: '0, isDelete ? asDeletion',
      ground: 'cluster',
      round: 'compaction',
      disagreement: /the change stream differs/,
    },
    {
      title: 'an entry of an index keeps its expiry when only that of the record changes',
      file: 'database/indexes/index-writes.js',
      text: 'old?.expiresAt === next?.expiresAt',
      instead: 'true',
      ground: 'alone',
      round: 'expiry',
      disagreement: /the index \w+ of the database differs/,
    },
    {
      title: 'the pieces of a backup lack the types of values',
      file: 'piece-writer.js',
      text: '({ type, key, value, tag, expiresAt, version, time })',
      instead: '({ type, key, value, none: tag = 0, expiresAt, version, time })',
      ground: 'embedded',
      round: 'compaction',
      disagreement: /a restore to \d+ differs/,
    },
  ],
  'work that was taken back leaves something derived': [
    {
      title: 'the history keeps an inner batch that has failed',
      file: 'database/history/commits.js',
      text: 'this.#derived.takeBack(mark);',
      instead: 'if (isOuter) this.#derived.takeBack(mark);',
      ground: 'embedded',
      round: 'compaction',
      disagreement: /the change stream has an undone write/,
    },
    {
      title: 'a leader keeps the history of an undone EXEC or script',
      file: 'journal/command-view.js',
      text: 'this.#derived?.takeBack(mark);',
      instead: '',
      ground: 'cluster',
      round: 'compaction',
      disagreement: /the change stream|do not fit its head/,
    },
  ],
  'a wait for the disk or for other nodes is left out': [
    {
      title: 'readers get changes that are not synced',
      file: 'database/history/stored-history.js',
      text: 'store.durable()',
      instead: 'undefined',
      ground: 'embedded',
      round: 'power cut',
      disagreement: /the change stream had .* which is lost/,
    },
    {
      title: 'a write is acknowledged before its sync',
      file: 'log/log-store.js',
      text: "=== 'sync' ? this.syncToDisk()",
      instead: "=== 'sync' ? void this.syncToDisk()?.catch(() => {})",
      ground: 'embedded',
      round: 'power cut',
      disagreement: /differ from the acknowledged writes|which is lost/,
    },
    {
      title: 'a write is acknowledged before a majority has it',
      file: 'journal/leader-role.js',
      text: 'reachedByMajority(leaderState.partitionConfig.owners',
      instead: 'reachedByMajority([this.#deps.self]',
      ground: 'cluster',
      round: 'messages held back',
      disagreement: /a reset without a cause|differs? from|is lost|half a commit/,
    },
  ],
  'a reader sees a state in between': [
    {
      title: 'each record of a long commit ends a commit',
      file: 'database/history/history-format.js',
      text: 'isLast && end === valueEnd',
      instead: 'end === valueEnd',
      ground: 'embedded',
      round: 'compaction',
      disagreement: /the change stream shows half a commit/,
    },
    {
      title: 'commands pass the locks of a transaction',
      file: 'journal/command-view.js',
      text: 'this.blockedBy ??= this.#locks.find(source, start, end, isWrite);',
      instead: '',
      ground: 'cluster',
      round: 'compaction',
      disagreement: /half a commit|differs? from|do not fit/,
    },
  ],
  'the cache of collections shows what is no longer true': [
    { ...cacheBugs.undoneAlone, ground: 'alone', round: 'compaction', disagreement: stalePages },
    { ...cacheBugs.restore, ground: 'alone', round: 'restore in place', disagreement: stalePages },
  ],
  'a multi-master change does not reach the history whole': [
    {
      title: 'only the latest sibling is published',
      file: 'changes/published-state.js',
      text: 'visibleSiblings(record, wallMs)',
      instead: 'visibleSiblings(record, wallMs).slice(0, 1)',
      ground: 'buckets',
      round: 'compaction',
      disagreement: /the mirror differs|go back/,
    },
  ],
  'another past or a wrong clock goes unnoticed': [
    {
      title: 'the cursor of another past goes on',
      file: 'database/history/history-feed.js',
      text: 'untagged(this.#catalog.history, requested)',
      instead: 'untagged(this.#catalog.history, requested) ?? { position: requested, isCertain: true }',
      ground: 'embedded',
      round: 'going back',
      disagreement: /the change stream differs/,
    },
    {
      title: 'no time is ahead of the clock',
      file: 'database/history/clock-lead-policy.js',
      text: '> clockToleranceMs',
      instead: '> Infinity',
      ground: 'embedded',
      round: 'clock ahead',
      disagreement: /differs from the writes that were acknowledged then/,
    },
  ],
}
