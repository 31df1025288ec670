import type { ManifestState, SequenceJump } from './manifest-state.js'

/*
 * The version of a record is the sequence of its write. A store that has gone back (a restored backup, a copied
 * directory, a repair, a power cut) would give the sequences of the lost writes again. A copy cannot always tell that it
 * is one, so with `uniqueVersions` the sequence leaps after every open, to a number that rises with the time.
 *
 * Rejected: hybrid times as sequences (the formats have 48 bits), and as stamps of the records (a deletion has none).
 */
const epochMs = Date.UTC(2026, 0)
/** More than a store writes on average from one open to the next. */
const sequencesPerMs = 512
/** Reached in 2041. Leaves 2^45 sequences, also after a clock that was far ahead. */
const byTimeMax = 2 ** 48 - 2 ** 45
/** More writes than a power cut can take. */
const gap = 2 ** 24

export interface SequenceJumpInputs {
  /** Of the newest write that the store has. */
  sequence: number
  /** This open has created the store. */
  isNew: boolean
  /** The store was not closed. */
  hasCrashed: boolean
  /** By the clock of the machine. */
  nowMs: number
  /** From 0 up to 2^32. */
  random: number
}

/** Where the sequence goes on after an open. */
export function chooseSequenceJump(
  { leap: last, mayBeBehind }: Pick<ManifestState, 'leap' | 'mayBeBehind'>,
  inputs: SequenceJumpInputs,
): SequenceJump {
  const { sequence, isNew, hasCrashed, nowMs, random } = inputs
  if (isNew) return { from: 0, to: 0, atMs: nowMs, skipped: 0 }
  const highest = Math.max(sequence, last?.to ?? 0)
  const byTime = Math.min(Math.floor(nowMs - epochMs) * sequencesPerMs, byTimeMax)
  const isClockBack = nowMs <= (last?.atMs ?? 0)
  let to = Math.max(highest, byTime)
  if (hasCrashed || isClockBack || mayBeBehind === true) {
    to += gap
    // The time does not tell two copies apart.
    if (isClockBack || byTime <= highest || byTime === byTimeMax) to += random % gap
  }
  return { from: sequence, to, atMs: nowMs, skipped: skippedSequences(last, sequence) }
}

/** How many of the numbers up to `sequence` no write has got. */
export function skippedSequences(jump: SequenceJump | undefined, sequence: number): number {
  if (jump === undefined) return 0
  return jump.skipped + (sequence > jump.to ? jump.to - jump.from : 0)
}

/** Chooses the leap, and notes it in the state. The manifest that begins with this state is synced before any write. */
export function recordSequenceJump(state: ManifestState, inputs: SequenceJumpInputs): SequenceJump {
  // After each leap a new segment begins. One more: the last process may not have listed its segments.
  const earlier = jumpsOf(state.leap)
    .filter(([from, to]) => from < to && to < inputs.sequence)
    .slice(-(state.segments.size + state.kept.size + 1))
  state.leap = { ...chooseSequenceJump(state, inputs), ...(earlier.length > 0 && { earlier }) }
  delete state.mayBeBehind
  return state.leap
}

/** The last write before the one with this sequence, if none is missing. */
export const sequenceBefore = (jump: SequenceJump | undefined, sequence: number): number =>
  jumpsOf(jump).findLast(([, to]) => to === sequence - 1)?.[0] ?? sequence - 1

const jumpsOf = (jump: SequenceJump | undefined): [from: number, to: number][] =>
  jump === undefined ? [] : [...(jump.earlier ?? []), [jump.from, jump.to]]
