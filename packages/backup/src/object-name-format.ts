import type { TimeSpan } from '@caskade/engine'

/*
 * docs/operations/backup-formats.md#object-name-format
 *
 * All times are hybrid times. A timeline is its id, or '' for a database that has none.
 */

/** A time in one past of a database. */
export interface TimelinePoint {
  readonly time: number
  readonly timeline: string
}

export interface NamedSpan extends TimeSpan {
  readonly name: string
  readonly timeline: string
}

/** Has all commits after `from`, up to `to`. They are of one timeline. */
export interface Piece extends NamedSpan {
  /** The timeline of `from`. */
  readonly parent: string
}

/** Was listed after `from`, and has no version later than `to`. Its timeline is that of `to`. */
export interface Base extends NamedSpan {
  /** Changes with the settings of buckets and the catalog. */
  readonly settingsHash: string
  /** The target has all its parts. */
  readonly isComplete: boolean
}

/** A runner has begun to write this timeline. */
export interface Takeover {
  readonly name: string
  readonly number: number
  readonly timeline: string
}

/** Each list ascends by its names. */
export interface RepositoryContents {
  readonly bases: readonly Base[]
  readonly pieces: readonly Piece[]
  readonly takeovers: readonly Takeover[]
  /** A moment after `from`, up to `to`, may lack writes that were acknowledged before it. `timeline`: that of its runner. */
  readonly unsure: readonly NamedSpan[]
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

export const baseName = (from: number, to: number, settingsHash: string, timeline = '', parts = 0): string =>
  `bases/${spanText(from, to)}-${settingsHash}${timeline === '' ? '' : `-${timeline}-${parts}`}`

export const partName = (from: number, number: number, run: string): string =>
  `parts/${timeText(from)}/${String(number).padStart(8, '0')}-${run}`

export const takeoverName = (number: number, timeline: string): string =>
  `takeovers/${timeText(number)}-${idText(timeline)}`
export const unsureName = ({ from, to }: TimeSpan, timeline: string): string =>
  `unsure/${spanText(from, to)}-${idText(timeline)}`

/** Other names are ignored. */
export function contentsOf(names: readonly string[]): RepositoryContents {
  const sorted = names.toSorted()
  const matches = (pattern: RegExp) => sorted.map((name) => pattern.exec(name)).filter((match) => match !== null)
  const spanOf = ([name, from, to]: RegExpExecArray) => ({ name, from: Number(from), to: Number(to) })
  // By base, how many parts there are from the first on, and how many there must be at least.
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
    takeovers: matches(/^takeovers\/(\d{16})-(\w{12})$/).map(([name, number, id]) => ({
      name,
      number: Number(number),
      timeline: timelineIn(id),
    })),
    unsure: matches(/^unsure\/(\d{16})-(\d{16})-(\w{12})$/).map((match) => ({
      ...spanOf(match),
      timeline: timelineIn(match[3]),
    })),
  }
}
