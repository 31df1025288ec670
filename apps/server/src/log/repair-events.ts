import { commonAdvice, type EventRow, retried } from './event-row.js'

const runbook = 'runbooks/damaged-member.md'
const repairing = {
  level: 'warn',
  advice: 'Check the disk. Do not stop another node until "caskade status" reports no damage and no missing copies.',
  page: runbook,
} as const
const loadSaved =
  'Load the records that the cluster lacks, then delete that directory. An import overwrites newer values, so select them.'
const lossCheck = 'Compare the data with the records of your application or with a backup.'
const difference = { repeats: 'combined', perPartition: ['nodes', 'keyCount', 'keys', 'kept'] } as const

/** The events about corruption, lost writes and their repair. */
export const repairEvents: readonly EventRow[] = [
  {
    event: 'writes-may-be-lost',
    level: 'warn',
    text: 'acknowledged writes may be lost in {partitions}',
    cause: 'reason',
    advice: `${lossCheck} With --durability sync, writes survive a power cut of several machines.`,
    page: `${runbook}#if-writes-may-be-lost`,
    repeats: 'combined',
    perPartition: ['after'],
  },
  {
    event: 'nodes-given-up',
    level: 'warn',
    text: 'an operator has given up lost nodes, so acknowledged writes may be lost',
    cause: ({ summary }) => (summary as string[]).join(' '),
    advice: 'Keep the machines of those nodes switched off, and add new nodes.',
    page: 'runbooks/lost-majority.md#3-restore-the-replicas',
  },
  {
    event: 'store-damaged',
    ...repairing,
    text: 'this node has damaged records, and fetches them from the other replicas, if there are any',
    cause: ({ where, message }) => where ?? message,
    repeats: 'combined',
  },
  {
    event: 'journal-damaged',
    ...repairing,
    text: 'the journal of this node is damaged',
    cause: 'message',
    repeats: 'combined',
  },
  {
    event: 'records-discarded',
    ...repairing,
    text: 'damaged multi-master records of {partitions} were discarded',
    advice: `A record is lost if no other node has a copy. ${repairing.advice}`,
    repeats: 'combined',
    perPartition: ['ranges'],
  },
  {
    event: 'deleted-values-removed',
    ...repairing,
    text: 'deleted multi-master values had reappeared in {partitions} after corruption, and were removed again',
    repeats: 'combined',
    perPartition: ['keys'],
  },
  {
    event: 'index-rebuilding',
    ...repairing,
    text: 'an index of a multi-master bucket is built again after corruption',
    cause: 'index',
  },
  {
    event: 'copies-differ',
    ...repairing,
    ...difference,
    text: 'the scrub has found replicas that differ in {partitions}, and repairs them',
    page: 'reference/diagnostics.md#if-replicas-differ',
  },
  {
    event: 'copies-not-replaced',
    ...difference,
    level: 'error',
    text: 'the scrub has found replicas that differ in {partitions}, and cannot repair them',
    cause: 'reason',
    advice:
      'Remove the cause, and run "caskade check --cluster". If no majority agrees on a key, write its correct value.',
    page: 'reference/diagnostics.md#if-replicas-differ',
  },
  {
    event: 'scrub-ended',
    when: { foundDamage: true },
    ...repairing,
    text: 'the scrub has found damage',
    advice: 'Check the disks of the nodes that the log names.',
    endsBursts: true,
  },
  { event: 'scrub-ended', level: 'info', text: 'the scrub has ended', endsBursts: true },
  retried('scrub-not-noted', 'the progress of the scrub could not be saved', commonAdvice.checkDirectory),
  {
    event: 'only-copy-damaged',
    level: 'warn',
    text: 'a file is damaged, and no other replica can repair it',
    cause: 'where',
    advice: 'Check the disk. Read the runbook before you run "caskade repair", which drops the damaged records.',
    page: `${runbook}#if-automatic-repair-fails`,
  },
  retried(
    'damage-not-removed',
    'a damaged file could not be rewritten',
    commonAdvice.checkDisk,
    `${runbook}#if-automatic-repair-fails`,
  ),
  {
    event: 'store-behind',
    level: 'warn',
    text: 'the store has lost its newest writes, and applies them again from the journal',
    advice: 'This is expected after a power loss. Otherwise, check the disk.',
  },
  {
    event: 'state-damaged',
    level: 'warn',
    text: 'the identity and votes of this node are damaged, so it waits to rejoin as a new member',
    cause: 'message',
    advice: 'Check the disk. The node continues once the cluster works without it.',
    page: runbook,
  },
  {
    event: 'state-set-aside',
    level: 'warn',
    text: 'this node has moved its files aside, and joins as a new member',
    cause: 'path',
    advice: loadSaved,
    page: `${runbook}#load-saved-records`,
  },
  {
    event: 'records-kept',
    level: 'warn',
    text: 'this node has saved its records, because they may include writes that the cluster has lost',
    cause: 'directory',
    advice: loadSaved,
    page: `${runbook}#load-saved-records`,
  },
  {
    event: 'records-not-kept',
    level: 'warn',
    text: 'a repair waits, because this node cannot save the records that it would overwrite',
    cause: 'failure',
    advice: commonAdvice.checkDirectory,
    page: `${runbook}#if-automatic-repair-fails`,
    repeats: 'retried',
  },
  {
    event: 'old-copy-detected',
    level: 'warn',
    text: 'this node has started on an old copy of its disk, and fetches the writes that it has missed',
    advice: 'A write is lost only if no other node has it. "caskade status" reports whether that may have happened.',
    page: 'runbooks/dead-machine.md#an-old-copy-of-a-disk',
  },
  {
    event: 'records-corrupt',
    level: 'warn',
    text: 'two different multi-master writes have the same id, and only the later one is kept',
    advice: 'Check whether a node runs on a copy of a data directory. If none does, report this as a bug.',
    repeats: 'combined',
  },
  {
    event: 'voter-silent',
    level: 'warn',
    text: 'this node cannot read its stored votes, and no longer votes',
    cause: 'reason',
    advice: 'Check the disk, and replace the node.',
    page: 'runbooks/dead-machine.md#replace-the-machine',
  },
  { event: 'damage-healed', level: 'info', text: 'the damage on this node has been repaired', endsBursts: true },
  {
    event: 'partition-refetched',
    level: 'info',
    text: 'the multi-master records of {partitions} were fetched again',
    repeats: 'combined',
  },
  { event: 'index-built', level: 'info', text: 'an index of a multi-master bucket is complete', cause: 'index' },
]
