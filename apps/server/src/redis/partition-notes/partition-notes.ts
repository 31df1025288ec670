import type { PartitionNote } from './partition-notes-format.js'

const renewAfterMs = 3_600_000
const forgetAfterMs = 7 * 24 * 3_600_000
/** Maximum number of recorded usage patterns of each `PartitionNote.kind`. */
const notesMax = 32
const prefixBytesMax = 40

/**
 * Returns a key's escaped prefix, through its first colon or else another separator. The rest of the key is dropped,
 * because it may be a secret.
 */
export function prefixOf(key: Uint8Array): string {
  const start = String.fromCharCode(...key.subarray(0, prefixBytesMax))
  const [prefix = ''] = /^.+?:/s.exec(start) ?? /^.+?[-_./|#]/s.exec(start) ?? []
  return prefix.replace(/[^ -~]|["\\]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
}

export const withoutPrefixes = (notes: readonly PartitionNote[]): PartitionNote[] =>
  notes.map((note) => (note.kind === 'spanning' ? { ...note, name: '' } : note))

export interface PartitionNotesOptions {
  /** The number of partitions that the cluster has, or would have if this node formed one. */
  readonly partitionCount: number
  readonly saved: readonly PartitionNote[]
  clock(): number
  onChange(note: PartitionNote, isNew: boolean): void
}

/**
 * Records usage on this node that a cluster with several partitions rejects or makes far slower, such as a script whose
 * keys span partitions. The log and `caskade doctor` report these notes. A note expires a week after its usage was last
 * seen, so the reports stop once the application has been corrected.
 */
export class PartitionNotes {
  readonly partitionCount: number
  readonly #options: PartitionNotesOptions
  #notes: readonly PartitionNote[]

  constructor(options: PartitionNotesOptions) {
    this.partitionCount = options.partitionCount
    this.#options = options
    this.#notes = options.saved
  }

  get all(): PartitionNote[] {
    const oldest = this.#options.clock() - forgetAfterMs
    return this.#notes.filter(({ seenAt }) => seenAt > oldest)
  }

  add(kind: PartitionNote['kind'], name: string): void {
    const { all } = this
    const seenAt = Math.floor(this.#options.clock())
    const ofKind = all.filter((note) => note.kind === kind)
    const known = ofKind.find((note) => note.name === name)
    if (known === undefined ? ofKind.length >= notesMax : seenAt - known.seenAt < renewAfterMs) return
    const note = { kind, name, seenAt }
    this.#notes = [...all.filter((each) => each !== known), note]
    this.#options.onChange(note, known === undefined)
  }
}
