import type { ManifestState, SequenceJump } from './manifest-state.js'

/*
 * Chooses how many sequence numbers to skip after an open (the *sequence jump*), to keep record versions unique.
 *
 * A record's version is the sequence number of its write. A store that has lost writes (through a restored backup, a
 * copied directory, a repair or a power loss) would reuse their numbers. A copy cannot always detect that it is a copy,
 * so with `uniqueVersions` the sequence jumps after every open, to a number derived from the current time.
 *
 * Rejected alternatives: hybrid timestamps as sequence numbers (the formats have only 48 bits), or in each record's
 * version field (a deletion has no such field).
 */
const epochMs = Date.UTC(2026, 0)
/**
 * When a store is opened, its sequence numbers resume from a value derived from the clock. That value grows by this
 * amount per millisecond, which must exceed the store's average write rate between two opens.
 */
const sequencesPerMs = 512
/**
 * When a store is opened, its sequence numbers resume from a value derived from the clock. This caps that value, so
 * that 2^45 numbers remain even if the clock was set far ahead. A correct clock reaches the cap in 2041.
 */
const timeSequenceMax = 2 ** 48 - 2 ** 45
/**
 * Extra sequence numbers to skip at an open when writes may have been lost. It exceeds the number of writes that a
 * power loss can drop, so their numbers are not reused.
 */
const lostWritesMax = 2 ** 24

export interface SequenceJumpInputs {
  /** Sequence number of the newest recovered write. */
  sequence: number
  /** Whether this open created the store. */
  isNew: boolean
  /** Whether the previous process exited without closing the store. */
  hasCrashed: boolean
  /** Current time by the system clock, in Unix milliseconds. */
  nowMs: number
  /** A random integer below 2^32. */
  random: number
}

/** Chooses which sequence numbers to skip when a store is opened. New writes are numbered above the result's `to`. */
export function chooseSequenceJump(
  { leap: last, mayBeBehind }: Pick<ManifestState, 'leap' | 'mayBeBehind'>,
  inputs: SequenceJumpInputs,
): SequenceJump {
  const { sequence, isNew, hasCrashed, nowMs, random } = inputs
  if (isNew) return { from: 0, to: 0, atMs: nowMs, skipped: 0 }
  const highest = Math.max(sequence, last?.to ?? 0)
  const byTime = Math.min(Math.floor(nowMs - epochMs) * sequencesPerMs, timeSequenceMax)
  const isClockBack = nowMs <= (last?.atMs ?? 0)
  let to = Math.max(highest, byTime)
  if (hasCrashed || isClockBack || mayBeBehind === true) {
    to += lostWritesMax
    // Normally the clock gives two copies of a store different values of `to`. If the clock has gone back or does not
    // determine `to`, they could get the same value, so add a random offset.
    if (isClockBack || byTime <= highest || byTime === timeSequenceMax) to += random % lostWritesMax
  }
  return { from: sequence, to, atMs: nowMs, skipped: skippedSequences(last, sequence) }
}

/**
 * Returns how many sequence numbers up to `sequence` belong to no write, because they were skipped when the store was
 * opened.
 */
export function skippedSequences(jump: SequenceJump | undefined, sequence: number): number {
  if (jump === undefined) return 0
  return jump.skipped + (sequence > jump.to ? jump.to - jump.from : 0)
}

/**
 * Chooses which sequence numbers to skip as the store opens, and records that range in `state`. A new manifest with
 * this state is fsynced before any write.
 */
export function recordSequenceJump(state: ManifestState, inputs: SequenceJumpInputs): SequenceJump {
  // Keep only the latest skipped ranges of sequence numbers. Each lies at the start of a log segment, so one per
  // existing segment suffices. Keep one extra, because the previous process may have left segments that the manifest
  // does not list.
  const earlier = jumpsOf(state.leap)
    .filter(([from, to]) => from < to && to < inputs.sequence)
    .slice(-(state.segments.size + state.kept.size + 1))
  state.leap = { ...chooseSequenceJump(state, inputs), ...(earlier.length > 0 && { earlier }) }
  delete state.mayBeBehind
  return state.leap
}

/** Returns the sequence number that precedes `sequence`, skipping any gap that an open left between them. */
export const sequenceBefore = (jump: SequenceJump | undefined, sequence: number): number =>
  jumpsOf(jump).findLast(([, to]) => to === sequence - 1)?.[0] ?? sequence - 1

const jumpsOf = (jump: SequenceJump | undefined): [from: number, to: number][] =>
  jump === undefined ? [] : [...(jump.earlier ?? []), [jump.from, jump.to]]
