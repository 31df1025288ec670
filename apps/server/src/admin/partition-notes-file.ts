import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { NodeConfig } from '../config/node-config.js'
import type { LogEvent } from '../log/event-log.js'
import { type NodeNotes, partitionWarnings } from '../redis/partition-notes/partition-advice.js'
import { PartitionNotes, withoutPrefixes } from '../redis/partition-notes/partition-notes.js'
import {
  decodePartitionNotes,
  encodePartitionNotes,
  type PartitionNote,
} from '../redis/partition-notes/partition-notes-format.js'
import type { LocalMember } from '../routing/member/local-member.js'

export const partitionNotesPath = (directory: string): string => join(directory, 'partition-notes.json')

export interface PartitionNotesFile {
  readonly notes: PartitionNotes
  report(): NodeNotes
  /** Resolves when all pending writes to `partition-notes.json` have finished. */
  written(): Promise<void>
}

export const readPartitionNotes = async (directory: string): Promise<PartitionNote[]> =>
  decodePartitionNotes(await readFile(partitionNotesPath(directory), 'utf8').catch(() => ''))

/**
 * Sets up the logging and saving of client usage patterns that a cluster with several partitions would reject or run
 * slowly. Returns `undefined` if the node can never have several partitions.
 */
export function openPartitionNotes(
  config: NodeConfig,
  { directory, saved }: { directory: string; saved: readonly PartitionNote[] },
  localMember: LocalMember | undefined,
  log: LogEvent,
): PartitionNotesFile | undefined {
  if (config.partitions === 1 || config.store === 'bitcask') return undefined
  const path = partitionNotesPath(directory)
  const isFixed = (): boolean => localMember?.isClustered === true
  const logWarnings = (selected: readonly PartitionNote[]): void => {
    for (const { text, advice } of partitionWarnings({ isFixed: isFixed(), notes: selected }))
      log('needs-one-partition', {}, `${text} ${advice}`)
  }
  const save = async (): Promise<void> => {
    const shown = config.encryption === undefined ? notes.all : withoutPrefixes(notes.all)
    const latest = new Map(shown.map((note) => [`${note.kind} ${note.name}`, note]))
    await writeFile(`${path}.new`, encodePartitionNotes([...latest.values()]), { mode: 0o600 })
    await rename(`${path}.new`, path)
  }
  let writing = Promise.resolve()
  const notes: PartitionNotes = new PartitionNotes({
    partitionCount: config.partitions,
    saved,
    clock: config.clock,
    onChange(note, isNew) {
      if (isNew) logWarnings([note])
      // Ignore write errors. The recorded usage patterns remain in memory, and the store already reports a full or
      // broken disk.
      writing = writing.then(save).catch(() => {})
    },
  })
  let wasFixed = isFixed()
  localMember?.catalogListeners.push(() => {
    if (!wasFixed && isFixed()) logWarnings(notes.all)
    wasFixed = isFixed()
  })
  return { notes, report: () => ({ isFixed: isFixed(), notes: notes.all }), written: () => writing }
}
