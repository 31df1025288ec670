import { compareRanks, covers, type KeyRecord, merge, type Request, type Write } from './records.js'
import { Violation, type World } from './world.js'

export function checkRead(request: Request, read: KeyRecord): void {
  const missed = request.acknowledgedBefore.find((write) => !covers(read, write))
  if (missed) throw new Violation(`${request.name} does not see the acknowledged ${missed.name}`)
}

export function checkRefusal({ name, isRefused, isMinted }: Request): void {
  if (isRefused && isMinted) throw new Violation(`${name} is refused, but has an effect`)
}

/** A plain write wins against all writes that were acknowledged before it began, unless a replica has forgotten one. */
export function checkPlainOrder(world: World, write: Write, acknowledgedBefore: readonly Write[]): void {
  const later = acknowledgedBefore.find((each) => compareRanks(each, write) > 0)
  if (later && !world.hasPowerCuts)
    throw new Violation(`the acknowledged ${write.name} loses to the earlier ${later.name}`)
}

/**
 * The ranks are one order of the writes: each is minted once, and no plain write lies between a conditional write and
 * the one that it has read. The latter needs clocks that differ by less than the lag of a revision.
 */
export function checkOneOrder({ minted, hasSkew }: World): void {
  const plain = minted.filter(({ batch }) => batch === undefined)
  for (const write of plain) {
    if (plain.some((other) => other !== write && other.name === write.name))
      throw new Violation(`${write.name} takes effect twice`)
    const isAround = (each: Write): boolean =>
      each.found !== undefined && compareRanks(each.found, write) < 0 && compareRanks(write, each) < 0
    const eraser = hasSkew ? undefined : minted.find(isAround)
    if (eraser) throw new Violation(`${eraser.name} erases ${write.name}, which it has not seen`)
  }
}

/** Of two acknowledged writes, one has acted on the result of the other. */
export function checkAcknowledgement(world: World, write: Write): void {
  if (world.hasPlainWrites) return
  const rival = world.acknowledged.find((other) => !write.ancestors.has(other) && !other.ancestors.has(write))
  if (rival) throw new Violation(`${write.name} and ${rival.name} are acknowledged, and neither has seen the other`)
}

/**
 * After a full repair, no change of expiry has a value that an acknowledged plain write has replaced. Under `siblings`,
 * that holds if the only faults are stalls within the timeout. Under `lww`, it holds if no stamp is ahead of a clock, and
 * the write began after the change's read.
 */
export function checkRevival(world: World): void {
  const { siblings } = world.replicas.map((node) => node.record).reduce((a, b) => merge(world.resolution, a, b))
  const isWithdrawn = world.resolution === 'siblings' && world.hasOnlyStalls && !world.hasUncheckedRewrite
  for (const { name, origin, readAt } of siblings)
    for (const [write, beganAt] of world.plainWrites) {
      if (!origin || !write.ancestors.has(origin)) continue
      const isOutranked = world.resolution === 'lww' && !world.hasSkew && beganAt > readAt!
      if (isWithdrawn || isOutranked || !world.has('excuse-late-rewrites'))
        throw new Violation(`${name} revives ${origin.name}, which the acknowledged ${write.name} has replaced`)
    }
}

/**
 * After a full repair, each acknowledged conditional write is there, or a write that has seen it. A plain write may
 * replace it in an ordinary conflict, and so may the conditional writes after that.
 */
export function checkSurvival(world: World): void {
  const { siblings } = world.replicas.map((node) => node.record).reduce((a, b) => merge(world.resolution, a, b))
  for (const write of world.acknowledged) {
    const request = write.batch?.at(-1)
    if (!request || siblings.some((each) => each === write || each.ancestors.has(write))) continue
    const isEarlier = ({ batch }: Write): boolean =>
      batch?.some((other) => other.term < request.term || other.endedAt < request.beganAt) === true
    if (!world.hasPlainWrites || siblings.every(isEarlier))
      throw new Violation(`the acknowledged ${write.name} is replaced by ${siblings[0]?.name}, which has not seen it`)
  }
}
