import type { ClockStep, ClockSteps, TimeSpan } from '@caskade/engine'

/*
 * docs/internals/backup-formats.md#object-name-format
 *
 * All times are hybrid timestamps. A timeline (the period between two database restarts) is given by its id, or by ''
 * for a database that records no timelines.
 */

/**
 * A point in a database's history: a hybrid timestamp, and the id of its timeline (the period between two restarts).
 * The id distinguishes equal timestamps after a clone or rollback.
 */
export interface TimelinePoint {
  readonly time: number
  readonly timeline: string
}

export interface NamedSpan extends TimeSpan {
  readonly name: string
  readonly timeline: string
}

/** An incremental backup object. It holds all commits in (`from`, `to`], and never spans a database restart. */
export interface Piece extends NamedSpan {
  /** Id of the timeline (the period between two database restarts) that contains `from`. */
  readonly parent: string
}

/** How far the writes to multi-master buckets had reached the history, which receives them asynchronously. */
export interface Publication {
  /** All writes that the reachable nodes had stored by this time are included. */
  readonly upTo: number
  /** Number of nodes that did not respond. They may have had earlier writes that no other node had. */
  readonly unreachableNodes: number
}

/** An object with all changes of multi-master keys in (`from`, `to`]. `timeline` is that of `to`. */
export interface MultiMasterPiece extends NamedSpan {
  /** What the history had by `to`, if that is known. */
  readonly publication: Publication | undefined
}

/**
 * A base (full) backup. Its scan began after `from`, and it holds no version later than `to`. `timeline` is the id of
 * the period between two database restarts that contains `to`.
 */
export interface Base extends NamedSpan {
  /** Hash of the bucket settings and index definitions. A change of the hash triggers a new base backup. */
  readonly settingsHash: string
  /** Whether all data objects of this base backup exist. */
  readonly isComplete: boolean
}

/**
 * A marker object, written when a backup process starts to back up `timeline` (a period between two database restarts).
 * If the database was cloned or rolled back, the highest `number` identifies the current branch.
 */
export interface Takeover {
  readonly name: string
  readonly number: number
  readonly timeline: string
}

/** The objects of a backup, parsed from their names. Each list is sorted by name. */
export interface RepositoryContents {
  readonly bases: readonly Base[]
  readonly pieces: readonly Piece[]
  readonly multiMasterPieces: readonly MultiMasterPiece[]
  readonly takeovers: readonly Takeover[]
  /** Start times of the base backups that are marked as having no multi-master bucket. */
  readonly strongOnly: readonly number[]
  /**
   * Time spans (`from`, `to`] in which a recovery point may miss writes acknowledged before it. `timeline` identifies
   * the period between two database restarts in which the span was recorded.
   */
  readonly unsure: readonly NamedSpan[]
  /** How the database's time, which all these names have, differs from its clock. */
  readonly clockSteps: ClockSteps
}

const noTimeline = '0'.repeat(12)
const idText = (timeline: string) => timeline || noTimeline
const timelineIn = (text = noTimeline) => (text === noTimeline ? '' : text)

export const timeText = (time: number): string => String(time).padStart(16, '0')
const spanText = (from: number, to: number) => `${timeText(Math.max(0, from))}-${timeText(to)}`

export function pieceName(from: number, to: number, timeline = '', parent: string = timeline): string {
  const ids = parent !== timeline ? [timeline, parent] : timeline === '' ? [] : [timeline]
  return [`changes/${spanText(from, to)}`, ...ids.map(idText)].join('-')
}

export function multiMasterPieceName(from: number, to: number, timeline: string, publication?: Publication): string {
  const name = `multi-master/${spanText(from, to)}-${idText(timeline)}`
  return publication === undefined ? name : `${name}-${timeText(publication.upTo)}-${publication.unreachableNodes}`
}

export const baseName = (from: number, to: number, settingsHash: string, timeline = '', parts = 0): string =>
  `bases/${spanText(from, to)}-${settingsHash}${timeline === '' ? '' : `-${timeline}-${parts}`}`

export const partName = (from: number, number: number, run: string): string =>
  `parts/${timeText(from)}/${String(number).padStart(8, '0')}-${run}`

/** The `settingsHash` of a database without buckets and indexes. Its bases need no `strongOnlyName` marker. */
export const noSettingsHash = 'cf1cbb66'

export const strongOnlyName = (from: number): string => `parts/${timeText(from)}/strong-only`

export const takeoverName = (number: number, timeline: string): string =>
  `takeovers/${timeText(number)}-${idText(timeline)}`
export const unsureName = ({ from, to }: TimeSpan, timeline: string): string =>
  `unsure/${spanText(from, to)}-${idText(timeline)}`

export const clockStepName = ({ atMs, offsetMs }: ClockStep): string => `clock/${spanText(atMs, offsetMs)}`

/** Parses a backup's object names into lists by kind of object. Unrecognised names are ignored. */
export function contentsOf(names: readonly string[]): RepositoryContents {
  const sorted = names.toSorted()
  const matches = (pattern: RegExp) => sorted.map((name) => pattern.exec(name)).filter((match) => match !== null)
  const spanOf = ([name, from, to]: RegExpExecArray) => ({ name, from: Number(from), to: Number(to) })
  // For each base backup: how many of its numbered data objects (parts) exist without a gap from 0, and how many must
  // exist, judging by the highest number.
  const parts = new Map<string, { present: number; minimum: number }>()
  for (const [, from, digits] of matches(/^parts\/(\d{16})\/(\d{8})-\w+$/)) {
    const [number, present] = [Number(digits), parts.get(from!)?.present ?? 0]
    parts.set(from!, { present: number === present ? present + 1 : present, minimum: number + 1 })
  }
  return {
    bases: matches(/^bases\/(\d{16})-(\d{16})-(\w{8})(?:-(\w{12})-(\d+))?$/).map((match) => {
      const { present, minimum } = parts.get(match[1]!) ?? { present: 0, minimum: 1 }
      const isComplete = present >= Number(match[5] ?? minimum)
      return { ...spanOf(match), settingsHash: match[3]!, timeline: timelineIn(match[4]), isComplete }
    }),
    pieces: matches(/^changes\/(\d{16})-(\d{16})(?:-(\w{12})(?:-(\w{12}))?)?$/).map((match) => ({
      ...spanOf(match),
      timeline: timelineIn(match[3]),
      parent: timelineIn(match[4] ?? match[3]),
    })),
    multiMasterPieces: matches(/^multi-master\/(\d{16})-(\d{16})-(\w{12})(?:-(\d{16})-(\d+))?$/).map((match) => ({
      ...spanOf(match),
      timeline: timelineIn(match[3]),
      publication: match[4] === undefined ? undefined : { upTo: Number(match[4]), unreachableNodes: Number(match[5]) },
    })),
    takeovers: matches(/^takeovers\/(\d{16})-(\w{12})$/).map(([name, number, id]) => ({
      name,
      number: Number(number),
      timeline: timelineIn(id),
    })),
    clockSteps: matches(/^clock\/(\d{16})-(\d{16})$/).map(([, at, offset]) => ({
      atMs: Number(at),
      offsetMs: Number(offset),
    })),
    strongOnly: matches(/^parts\/(\d{16})\/strong-only$/).map(([, from]) => Number(from)),
    unsure: matches(/^unsure\/(\d{16})-(\d{16})-(\w{12})$/).map((match) => ({
      ...spanOf(match),
      timeline: timelineIn(match[3]),
    })),
  }
}
