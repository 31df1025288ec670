/*
 * The format of `partition-notes.json`, which records usage patterns that need a single partition:
 * docs/internals/server.md#partition-notes-format
 */

const kinds = ['spanning', 'script', 'multi'] as const

/** An observed usage pattern that a cluster with several partitions rejects or makes far slower. */
export interface PartitionNote {
  /**
   * `spanning`: a script used keys in several partitions. `script` and `multi`: a whole-keyspace command was used
   * inside a script or a MULTI.
   */
  readonly kind: (typeof kinds)[number]
  /**
   * The key prefix (for `spanning`) or the command name, in printable ASCII without `"`. Empty if there is no prefix,
   * or the prefix is redacted.
   */
  readonly name: string
  /** When the pattern was last seen, in Unix milliseconds. Updated at most once per hour. */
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

/** Parses `partition-notes.json`. Returns an empty list if the file is corrupt or has another format version. */
export function decodePartitionNotes(text: string): PartitionNote[] {
  try {
    const { version: found, notes } = JSON.parse(text)
    return found === version && notes.every(isValid) ? notes : []
  } catch {
    return []
  }
}
