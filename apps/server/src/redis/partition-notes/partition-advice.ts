import type { PartitionNote } from './partition-notes-format.js'

export interface NodeNotes {
  /** Whether the cluster has been formed, so that its partition count cannot change any more. */
  readonly isFixed: boolean
  readonly notes: readonly PartitionNote[]
}

export interface PartitionWarning {
  readonly text: string
  readonly advice: string
}

const listed = (names: readonly string[]): string => [...new Set(names)].sort().join(', ')

const commandsIn = (notes: readonly PartitionNote[]): string =>
  listed(notes.map(({ kind, name }) => `${name} in ${kind === 'script' ? 'a script' : 'MULTI'}`))

/**
 * Returns warnings, with advice, about recorded usage that a cluster with several partitions rejects or makes far
 * slower. Key prefixes are put in double quotes, because a node with encrypted files redacts quoted text in its log.
 */
export function partitionWarnings({ isFixed, notes }: NodeNotes): PartitionWarning[] {
  const warnings: PartitionWarning[] = []
  const warn = (about: readonly PartitionNote[], text: string, advice: string): void => {
    if (about.length === 0) return
    const day = new Date(Math.max(...about.map(({ seenAt }) => seenAt))).toISOString().slice(0, 10)
    warnings.push({ text: `${text} Last seen on ${day}.`, advice })
  }
  const onePartition = isFixed
    ? 'Or restore a backup into a new cluster with --partitions 1.'
    : 'Or restart this node with --partitions 1 before a node joins or a bucket is created, and give new nodes the same.'
  const spanning = notes.filter(({ kind }) => kind === 'spanning')
  const prefixes = listed(spanning.flatMap(({ name }) => (name === '' ? [] : `"${name}"`)))
  const effect = isFixed
    ? 'span partitions, which is far slower'
    : 'would span partitions in a cluster, and be far slower'
  warn(
    spanning,
    `Scripts ${prefixes && `with keys under ${prefixes} `}${effect}.`,
    `Give all keys of a script the same {hash tag}, and pass at least one in KEYS. ${onePartition}`,
  )
  const refuses = isFixed ? 'The cluster refuses' : 'A cluster would refuse'
  const commands = notes.filter(({ kind }) => kind !== 'spanning')
  const flushes = commands.filter(({ name }) => name.startsWith('FLUSH'))
  const listings = commands.filter((note) => !flushes.includes(note))
  warn(
    listings,
    `${refuses} ${commandsIn(listings)}.`,
    `Send these commands outside of MULTI and scripts. ${onePartition}`,
  )
  warn(
    flushes,
    `${refuses} ${commandsIn(flushes)}.`,
    'Send these commands outside of MULTI and scripts. Fewer partitions would not help.',
  )
  return warnings
}
