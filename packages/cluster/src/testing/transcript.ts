import { BlockCursor } from '../strong/journal/block-format.js'
import type { Entry, EntryId } from '../strong/journal/entry.js'
import type { PartitionState } from '../strong/journal/journal-storage.js'
import { endOfKeys, type KeyRange, keyOf } from '../strong/journal/key-ranges.js'
import type { ResumePoint } from '../strong/journal/resume-point.js'
import type { RangeCopy, StrongMessage } from '../strong/journal/strong-message.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import { idsPerBoot, startMs } from './scripted-messages.js'

/*
 * Describes the outputs of a `ScriptedNode` as short lines. `t2` is term 2, `3/2` is entry 3 of term 2, and `p2` is
 * partition 2. Partition 1, boot number 1, and fields that are 0, false or empty are omitted. So are hybrid times and
 * lease versions: tests find those in `ScriptedNode.sent`.
 */

type Field = string | number | boolean | readonly unknown[] | undefined

function fieldsText(fields: Readonly<Record<string, Field>>): string {
  return Object.entries(fields)
    .filter(([, value]) => (Array.isArray(value) ? value.length > 0 : value))
    .map(([name, value]) =>
      value === true ? ` ${name}` : ` ${name}=${Array.isArray(value) ? `[${value.join(' ')}]` : value}`,
    )
    .join('')
}

export const partitionText = (partition: number): string => (partition === 1 ? '' : `p${partition}:`)

export const idText = ({ number, term }: EntryId): string => `${number}/${term}`

/** Returns a key without its partition number. */
export const keyText = (key: string): string => (key === endOfKeys ? '' : key.slice(1).replaceAll('\0', '+'))

/** Returns writes in the notation of `writesOf`. */
export function writeTexts(writes: Uint8Array): string[] {
  const texts: string[] = []
  for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
    const key = partitionText(writes[cursor.keyStart]!) + keyText(keyOf(writes, cursor.keyStart, cursor.keyEnd))
    texts.push(cursor.isDelete ? `-${key}` : `${key}=${keyOf(writes, cursor.valueStart, cursor.valueEnd)}`)
  }
  return texts
}

export function blockTexts(bytes: Uint8Array, start = 0, end: number = bytes.length): string[] {
  const texts: string[] = []
  for (const cursor = new BlockCursor().begin(bytes, start, end); cursor.next();)
    texts.push(partitionText(cursor.partition) + idText(cursor))
  return texts
}

const entryTexts = (after: number, entries: readonly Entry[]): string[] =>
  entries.map(({ term }, i) => idText({ number: after + i + 1, term }))

/** `a..b+` is the range from `a` up to and including `b`. */
const rangeText = ({ gte, lt }: KeyRange): string => `${keyText(gte)}..${keyText(lt)}`

const resumeText = (resume: ResumePoint | undefined): string | undefined =>
  resume && `(${keyText(keyOf(resume.after))},${keyText(keyOf(resume.upTo))},${resume.added},${idText(resume.newest)})`

export function stateText(partition: number, state: PartitionState): string {
  const { promisedTerm, applied, commit, last, hasIntactLog, partial, damaged, damagedRanges, resume } = state
  return `state ${partitionText(partition)}t${promisedTerm}${fieldsText({
    synced: applied.number > 0 && idText(applied),
    commit,
    last,
    lossy: !hasIntactLog,
    partial,
    damaged,
    ranges: damagedRanges?.map(rangeText),
    resume: resumeText(resume),
  })}`
}

function copyText({ partition, promisedTerm, isIntact, applied, newest, writes }: RangeCopy): string {
  const fields = {
    suspect: !isIntact,
    applied,
    newest: newest.number > 0 && idText(newest),
    writes: writeTexts(writes),
  }
  return `${partitionText(partition)}t${promisedTerm}${fieldsText(fields)}`
}

function fieldsOf(message: StrongMessage): Record<string, Field> {
  switch (message.kind) {
    case 'append': {
      const { prevIndex, prevTerm, entries, commit, last, followerBoot } = message
      return { after: `${prevIndex}/${prevTerm}`, entries: entryTexts(prevIndex, entries), commit, last, followerBoot }
    }
    case 'appendAck':
      return { match: message.matchIndex, applied: message.applied }
    case 'appendReject':
      return { after: message.prevIndex, applied: message.applied, resume: resumeText(message.resume) }
    case 'prepareAck': {
      const { last, hasIntactLog, damaged, hasSavedRecords } = message
      return { last: idText(last), lossy: !hasIntactLog, damaged, saved: hasSavedRecords }
    }
    case 'fetchEntries':
      return { after: `${message.prevIndex}/${message.prevTerm}` }
    case 'fetchEntriesResponse':
      return { after: message.prevIndex, entries: entryTexts(message.prevIndex, message.entries), last: message.last }
    case 'snapshotChunk': {
      const { snapshot, index, from, resume, writes, end, entries, last } = message
      return {
        id: `${snapshot % idsPerBoot}.${index}`,
        from: idText(from),
        resume: resumeText(resume),
        writes: writeTexts(writes),
        end: end && idText(end),
        entries: end && entryTexts(end.number, entries),
        last,
      }
    }
    case 'chunkAck':
      return { snapshot: message.snapshot, next: message.nextChunk }
    case 'heartbeatAck':
      return {
        follows: [...(message.followedTerms ?? [])].map(([p, term]) => `${partitionText(p)}t${term}`),
        refuses: message.refuses,
      }
    case 'block': {
      const { number, entries, committedAfter, committedUpTo, uncommitted } = message
      const committed = committedUpTo > 0 && `(${committedAfter},${committedUpTo}]`
      return { number, entries: blockTexts(entries), committed, uncommitted }
    }
    case 'blockAck':
      return { number: message.number, refused: message.refused, applied: message.applied }
    case 'timeFloor':
    case 'timeFloorAck':
      return { round: message.round, ms: message.timeMs - startMs }
    case 'rangeRequest':
      return { id: message.id % idsPerBoot, range: rangeText(message.range), partitions: message.partitions }
    case 'rangeResponse':
      return { id: message.id, range: rangeText(message.range), copies: message.copies.map(copyText) }
    case 'repairNotice':
      return { partitions: message.partitions }
    case 'positionsResponse':
      return { applied: message.applied }
    default:
      return {}
  }
}

export function messageText(message: StrongMessage): string {
  const header = 'partition' in message ? ` ${partitionText(message.partition)}t${message.term}` : ''
  const boot = 'boot' in message && message.boot !== 1 && message.boot
  return message.kind + header + fieldsText({ boot, ...fieldsOf(message) })
}
