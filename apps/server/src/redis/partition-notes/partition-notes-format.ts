/* docs/server/internals.md#partition-notes-format */

const kinds = ['spanning', 'script', 'multi'] as const

/** Something that programs do, and that many partitions refuse or make far slower. */
export interface PartitionNote {
  /** `spanning`: scripts use keys of several partitions. The others: a command over all keys is in a script, or in a MULTI. */
  readonly kind: (typeof kinds)[number]
  /** The prefix of the keys, or the command. Printable ASCII without `"`. Empty: there is no prefix, or it is not shown. */
  readonly name: string
  /** Milliseconds since the epoch. It may have been seen again in the hour after. */
  readonly seenAt: number
}

const version = 1

export const encodePartitionNotes = (notes: readonly PartitionNote[]): string =>
  `${JSON.stringify({ version, notes })}\n`

const isValid = ({ kind, name, seenAt }: PartitionNote): boolean =>
  kinds.includes(kind) &&
  typeof name === 'string' &&
  /^[ !#-~]{0,160}$/.test(name) &&
  new Date(seenAt).getTime() === seenAt

/** None if they are damaged, or of another version. */
export function decodePartitionNotes(text: string): PartitionNote[] {
  try {
    const { version: found, notes } = JSON.parse(text)
    return found === version && notes.every(isValid) ? notes : []
  } catch {
    return []
  }
}
