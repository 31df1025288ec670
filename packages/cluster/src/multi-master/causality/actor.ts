import { checkInteger } from '@caskade/engine/internal'
import type { Actor, MemberNumber } from '../../port/identity.js'

const epochs = 2 ** 32

/** Largest member number. It has 21 bits, so that an actor id (member number and 32-bit epoch) stays a safe integer. */
export const memberNumberMax = 2 ** 21 - 1
export const mintingEpochMax = epochs - 1

/**
 * Returns the actor id, which identifies a writer in dots and version vectors. It combines the member number with the
 * member's `MintingEpoch`, which rises when the member may have lost records.
 */
export function actorOf(member: MemberNumber, epoch: number): Actor {
  checkInteger('a member number', member, 1, memberNumberMax)
  checkInteger('a minting epoch', epoch, 0, mintingEpochMax)
  return member * epochs + epoch
}

export const memberOfActor = (actor: Actor): MemberNumber => Math.floor(actor / epochs)
export const epochOfActor = (actor: Actor): number => actor % epochs

/**
 * Returns the actor id for epoch 0 of the same member. No write uses epoch 0, so a version vector entry for it is a
 * summary, called a fold. A fold with counter c covers all dots of the member's epochs 1 to c, which then have no
 * entries of their own.
 */
export const foldOf = (actor: Actor): Actor => actor - (actor >>> 0)

/**
 * Whether a version vector entry is a "fold" that covers all dots of `actor`. A fold is a single entry that replaces
 * the entries of a member's earlier actor ids (see `foldOf`).
 */
export const folds = (entry: Actor, counter: number, actor: Actor): boolean =>
  entry < actor && entry === foldOf(actor) && actor - entry <= counter
