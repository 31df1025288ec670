/*
 * A conditional write runs at the leader of the strong partition:
 * 1. It waits in the key's queue. Each leadership first commits a reservation: its term, a step and a ceiling.
 * 2. It reads at a majority, with read repair, also for the requests that wait behind it when the read begins. A replica
 *    that has lost power completes no majority until it is verified.
 * 3. The leader confirms that no successor has reserved, and evaluates the condition.
 * 4. The leader chooses a stamp above those of all earlier conditional writes, even of those that it has not read.
 *    The part that follows the clock is chosen before the read.
 * 5. A replica mints with exactly that stamp, or refuses.
 * 6. The replica writes to a majority. Under `siblings`, it withdraws a change of expiry whose value has been replaced.
 * 7. The leader confirms again, and acknowledges. All requests of the batch have that outcome.
 * 8. Once the cluster is upgraded, the write is a revision: it keeps the dot and stamp of what it has read, and that of
 *    step 4 only orders the revisions. A plain write is minted once.
 */
import { checkAcknowledgement, checkPlainOrder, checkRead, checkRefusal, checkSurvival } from './invariants.js'
import {
  ancestorsOf,
  compareRanks,
  covers,
  hasSeen,
  type KeyRecord,
  latestStamp,
  latestTime,
  merge,
  mint,
  type NewWrite,
  type Request,
  type Write,
  withdraw,
} from './records.js'
import { type Node, type Process, type Reservation, Violation, type World } from './world.js'

/** How far a ceiling is ahead of the leader's clock. */
const reservedTicks = 60
/** How far a revision's stamp may lag behind its time. New times are that far above the fences. */
const lagTicks = 400

type Outcome = Write | 'refused' | 'uncertain'
type Answers = Map<Node, KeyRecord> | undefined
type Snapshot = Pick<Node, 'record' | 'isUnverified'>

/** Returns whether the replica accepts the record. It rejects late writes up to the repaired time. */
export function store(world: World, node: Node, record: KeyRecord): boolean {
  if (record.siblings.some((each) => each.stamp <= world.collectedThrough && !covers(node.record, each))) return false
  node.record = merge(world.resolution, node.record, record)
  return true
}

function replicate(world: World, from: Node, to: readonly Node[], count: number, record: KeyRecord): Process<Answers> {
  const isCutOff = world.random.chance(world.partialWriteRate)
  return world.ask<Node, KeyRecord>(from, to, count, (node, reply) => {
    if (!isCutOff && store(world, node, record)) reply(node.record)
  })
}

/** Sends a change of expiry to the replicas, which refuse it if it has missed one of their writes. */
function* replicateRewrite(
  world: World,
  node: Node,
  base: KeyRecord,
  record: KeyRecord,
  quorum: number,
): Process<Answers> {
  const write = record.siblings.at(-1)!
  const others = world.replicas.filter((each) => each !== node)
  // Another change of expiry replaces nothing. Two of them would otherwise withdraw each other.
  const hasValue = (each: Write): boolean =>
    base.siblings.includes(each) || (each.origin === write.origin && world.has('withdraw-for-other-value'))
  const hasReplaced = (other: KeyRecord): boolean => !merge(world.resolution, base, other).siblings.some(hasValue)
  const isRefusal = (other: KeyRecord): boolean =>
    !covers(other, write) && !hasSeen(record, other) && hasReplaced(other)
  const refusalIn = (answers: ReadonlyMap<Node, KeyRecord>) => [...answers.values()].find(isRefusal)
  const answers = yield* world.ask<Node, KeyRecord>(
    node,
    others,
    (answers) => answers.size >= quorum - 1 || refusalIn(answers) !== undefined,
    (other, reply) => {
      if (isRefusal(other.record) || store(world, other, record)) reply(other.record)
    },
  )
  const refusal = answers && refusalIn(answers)
  if (!refusal) return answers
  world.note('node', node.id, 'withdraws', write.name)
  node.record = withdraw(node.record, refusal, write)
  world.start(readRepair(world, node))
  return undefined
}

/** Mints, and writes to `quorum` replicas. Returns the write, and the merge of the answers if enough came. */
function* mintAndWrite(
  world: World,
  node: Node,
  context: KeyRecord,
  newWrite: NewWrite,
  quorum: number,
): Process<[Write, KeyRecord | undefined]> {
  const base = node.record
  const record = mint(world.resolution, base, context, node.actor, newWrite)
  const write = record.siblings.at(-1)!
  // A revision may lose to a write that its minter already has.
  node.record = newWrite.revisedAt === undefined ? record : merge('lww', base, record)
  world.minted.push(write)
  world.note('node', node.id, 'mints', write.name, 'at', write.stamp)
  checkSurvival(world)
  const others = world.replicas.filter((each) => each !== node)
  // The node may stall before it sends the record.
  if (write.origin && world.random.chance(0.3)) yield* stall(world, node)
  // A minter that lacks the old value cannot recognize a change of expiry. A leader that is a replica always has it.
  if (write.origin && !hasSeen(base, context)) world.hasUncheckedRewrite = true
  // Under `lww`, a merge would bring a withdrawn write back, and later stamps rely on having read its stamp.
  const mayWithdraw = world.resolution === 'siblings'
  const isChecked = write.origin && mayWithdraw && hasSeen(base, context) && world.has('refuse-outdated-rewrite')
  const answers = yield* isChecked
    ? replicateRewrite(world, node, base, record, quorum)
    : replicate(world, node, others, quorum - 1, record)
  return [write, answers && [...answers.values()].reduce((a, b) => merge(world.resolution, a, b), record)]
}

function* stall(world: World, node: Node): Process {
  const { actor } = node
  node.pausedUntil = world.now + world.random.below(20)
  yield (resume) => world.after(0, node, () => node.actor === actor && resume())
}

/** A write that replaces all values. If a replica keeps another one, it is minted once more. */
export function* plainWrite(world: World, node: Node, name: string): Process {
  const beganAt = world.now
  if (world.hasOneOrder && world.has('plain-write-once')) return yield* writeOnce(world, node, name)
  const above = (record: KeyRecord): NewWrite => ({
    name,
    stamp: Math.max(world.clockOf(node), latestStamp(record) + 1, node.fence + 1),
    expiresAt: Number.POSITIVE_INFINITY,
    ancestors: ancestorsOf(record),
  })
  let [write, found] = yield* mintAndWrite(world, node, node.record, above(node.record), world.majority)
  if (found?.siblings.some((each) => each !== write) && world.has('plain-write-replaces-all')) {
    node.record = merge(world.resolution, node.record, found)
    const ancestors = new Set([...write.ancestors, ...ancestorsOf(node.record)])
    ;[write, found] = yield* mintAndWrite(
      world,
      node,
      node.record,
      { ...above(node.record), ancestors },
      world.majority,
    )
  }
  if (found === undefined) return
  world.acknowledged.push(write)
  world.plainWrites.set(write, beganAt)
}

/** A plain write that is minted once: above the result of a read, or else only if no later write is in its way. */
function* writeOnce(world: World, node: Node, name: string): Process {
  const beganAt = world.now
  const acknowledgedBefore = [...world.acknowledged]
  // A minter reads first if it expects another one, but nothing may depend on that.
  const readsFirst = world.random.chance(0.5)
  const count = readsFirst ? world.majority : 0
  const answers = yield* world.ask<Node, KeyRecord>(node, readsFirst ? world.replicas : [], count, (each, reply) =>
    reply(each.record),
  )
  if (!answers) return
  const known = [...answers.values()].reduce((a, b) => merge('lww', a, b), node.record)
  const stamp = Math.max(world.clockOf(node), latestTime(known) + 1, node.fence + 1)
  const newWrite = { name, stamp, expiresAt: Number.POSITIVE_INFINITY, ancestors: ancestorsOf(known) }
  const [write, found] = yield* mintAndWrite(world, node, known, newWrite, world.majority)
  if (found === undefined) return
  const winner = found.siblings[0]!.root ?? found.siblings[0]!
  const isOwn = winner.actor === write.actor && winner.counter >= write.counter
  if (!readsFirst && !isOwn && world.has('outranked-is-uncertain')) return
  checkPlainOrder(world, write, acknowledgedBefore)
  world.acknowledged.push(write)
  world.plainWrites.set(write, beganAt)
}

/** The node goes back to its last fsync, and then fetches the records of enough other replicas. */
export function* losePower(world: World, node: Node): Process {
  world.note('node', node.id, 'loses power')
  Object.assign(node, { record: node.synced, actor: world.actors++, isUnverified: true })
  const left = new Set(world.replicas.filter((each) => each !== node))
  let forgetful = 1
  // A write may be on no compared replica only if the others, together with the forgetful ones, are a majority.
  const isVerified = (): boolean =>
    left.size === 0 || left.size + forgetful - (world.has('verify-with-enough') ? 0 : 1) < world.majority
  for (let attempt = 0; attempt < 8 && !isVerified(); attempt++) {
    const other = world.random.pick([...left])
    const answer = (yield* world.ask<Node, Snapshot>(node, [other], 1, (each, reply) => reply({ ...each })))?.get(other)
    if (!answer) continue
    node.record = merge(world.resolution, node.record, answer.record)
    left.delete(other)
    forgetful += Number(answer.isUnverified)
  }
  node.isUnverified = !isVerified()
}

/** Steps 5 and 6, at a replica. */
function* mintConditional(
  world: World,
  node: Node,
  read: KeyRecord,
  newWrite: NewWrite,
  reply: (outcome: Outcome) => void,
): Process {
  const isRevision = newWrite.revisedAt !== undefined
  const [own] = node.record.siblings
  const isOvertaken = isRevision && own !== undefined && compareRanks(own, { actor: 0, counter: 0, ...newWrite }) > 0
  const isStale = isRevision
    ? !isOvertaken && !hasSeen(read, node.record)
    : !hasSeen(read, node.record) || newWrite.stamp <= latestStamp(node.record)
  if ((isStale && world.has('minter-refuses')) || newWrite.stamp <= node.fence) {
    world.note('node', node.id, 'refuses', newWrite.name)
    world.start(readRepair(world, node))
    return reply('refused')
  }
  for (const request of newWrite.batch!) {
    if (request.isMinted) throw new Violation(`${request.name} takes effect twice`)
    request.isMinted = true
    checkRefusal(request)
  }
  const quorum = world.majority - (world.has('majority-write') ? 0 : 1)
  const [write, found] = yield* mintAndWrite(world, node, read, newWrite, quorum)
  const latest = found && latestStamp(found)
  if (latest !== undefined && (isRevision || latest <= write.stamp)) return reply(write)
  if (latest !== undefined && !world.has('no-remint'))
    yield* mintAndWrite(world, node, read, { ...newWrite, stamp: latest + 1 }, quorum)
  reply('uncertain')
}

function* readRepair(world: World, node: Node): Process {
  yield* replicate(world, node, world.replicas, 0, node.record)
}

/** One uninterrupted leadership. It goes on taking requests after it has a successor. */
export class Leadership {
  readonly #world: World
  readonly #node: Node
  readonly #term: number
  readonly #actor: number
  #reservation: Reservation | undefined
  /** The latest stamp that it has chosen within its ceiling. */
  #time = 0
  #floor = 0
  #needsStep = false
  readonly #queue: { readonly request: Request; readonly resume: () => void }[] = []

  constructor(world: World, node: Node) {
    this.#world = world
    this.#node = node
    this.#term = ++world.term
    this.#actor = node.actor
    world.note('node', node.id, 'leads term', this.#term)
  }

  *write(name: string): Process {
    const world = this.#world
    if (this.#node.actor !== this.#actor) return
    const request: Request = {
      name,
      term: this.#term,
      beganAt: world.now,
      endedAt: Number.POSITIVE_INFINITY,
      isMinted: false,
      isRefused: false,
      acknowledgedBefore: [...world.acknowledged],
    }
    yield (resume) => {
      if (this.#queue.push({ request, resume }) === 1 || !world.has('queue-per-key')) world.after(0, this.#node, resume)
    }
    const batch = [request]
    let outcome: Outcome = 'refused'
    for (let attempt = 0; attempt < 2 && outcome === 'refused'; attempt++) outcome = yield* this.#attempt(batch)
    for (const each of batch) {
      const isSent = each === batch.at(-1)
      const isRefused = outcome === 'refused' || (outcome === 'uncertain' && !isSent && !world.has('share-outcome'))
      Object.assign(each, { endedAt: world.now, isRefused })
      world.note(each.name, 'is', isRefused ? 'refused' : outcome === 'uncertain' ? outcome : 'acknowledged')
      checkRefusal(each)
    }
    if (typeof outcome !== 'string') this.#acknowledge(outcome)
    this.#queue.splice(0, batch.length)
    if (this.#queue[0] && world.has('queue-per-key')) world.after(0, this.#node, this.#queue[0].resume)
  }

  #acknowledge(write: Write): void {
    const world = this.#world
    checkAcknowledgement(world, write)
    world.acknowledged.push(write)
    checkSurvival(world)
  }

  /** Fills the batch with the first requests of the queue. A limit or a postponed script may end it anywhere. */
  #fill(batch: Request[]): void {
    const world = this.#world
    if (!world.hasBatches || !world.has('queue-per-key')) return
    const count = world.random.chance(0.7) ? this.#queue.length : 1 + world.random.below(this.#queue.length)
    batch.splice(0, batch.length, ...this.#queue.slice(0, count).map(({ request }) => request))
  }

  *#attempt(batch: Request[]): Process<Outcome> {
    const world = this.#world
    const { random } = world
    if (world.has('reserve-before-read') && !(yield* this.#reserve())) return 'refused'
    const early = world.has('reserve-before-read') && world.has('stamp-before-read')
    const earlyTime = early ? yield* this.#nextTime() : 0
    if (earlyTime === undefined) return 'refused'
    this.#fill(batch)
    const readAt = world.now
    const read = yield* this.#read()
    if (!read) return 'refused'
    if (!world.has('share-only-later-reads')) this.#fill(batch)
    const name = batch.map((each) => each.name).join('&')
    world.note(name, 'of term', this.#term, 'reads', read.siblings.map((each) => each.name).join('+') || 'nothing')
    if (!world.has('reserve-before-read') && !(yield* this.#reserve())) return 'refused'
    if (world.has('confirm-after-read') && !(yield* this.#confirm())) return 'refused'
    for (const request of batch) checkRead(request, read)
    const clock = world.clockOf(this.#node)
    // Some requests need the key to be absent. The others write whatever they find, as an increment does.
    if (random.chance(0.1) && read.siblings.some((each) => each.expiresAt > clock)) return 'refused'
    const time = early ? earlyTime : yield* this.#nextTime()
    if (time === undefined) return 'refused'
    // A record that was collected during the read has left only a fence.
    if (time < this.#aboveFence) return 'refused'
    const stamp = this.#stamp(time, read)
    const isBeyondCeiling = stamp > this.#reservation!.ceiling
    const expiresAt = random.pick([0, clock + 10, Number.POSITIVE_INFINITY])
    const [sole] = read.siblings.length === 1 ? read.siblings : []
    const origin = sole && (world.hasOnlyStalls || random.chance(0.3)) ? (sole.origin ?? sole) : undefined
    const ancestors = ancestorsOf(read)
    const rank = world.hasOneOrder ? this.#revisionOf(stamp, read) : { stamp }
    const write: NewWrite = { name, ...rank, expiresAt, ancestors, origin, batch: [...batch], readAt }
    // The leader prefers itself, but nothing may depend on that.
    const minter = world.replicas.includes(this.#node) && random.chance(0.5) ? this.#node : random.pick(world.replicas)
    let isHandled = false
    const answers = yield* world.ask<Node, Outcome>(this.#node, [minter], 1, (node, reply) => {
      if (!isHandled || !world.has('mint-once')) world.start(mintConditional(world, node, read, write, reply))
      isHandled = true
    })
    let outcome = answers?.get(minter) ?? 'uncertain'
    if (outcome === 'refused') this.#node.fence = Math.max(this.#node.fence, minter.fence)
    if (typeof outcome !== 'string' && world.has('confirm-before-ack') && !(yield* this.#confirm()))
      outcome = 'uncertain'
    if (outcome === 'uncertain' && isBeyondCeiling && world.has('step-after-uncertain')) this.#needsStep = true
    return outcome
  }

  #revisionOf(time: number, read: KeyRecord): Pick<NewWrite, 'stamp' | 'revisedAt' | 'root' | 'found'> {
    const world = this.#world
    const found = isCollectable(world, read, world.collectedThrough) ? undefined : read.siblings[0]
    const stamp = world.has('keep-stamp-of-origin') ? Math.max(found?.stamp ?? 0, time - lagTicks) : time
    return { stamp, revisedAt: time, root: found?.root ?? found, found }
  }

  /** Commits a reservation, unless the present one has a valid step and a ceiling of at least `needed`. */
  *#reserve(needed = 0): Process<boolean> {
    const world = this.#world
    const raisesStep = !this.#reservation || this.#needsStep
    if (!raisesStep && this.#reservation!.ceiling >= needed) return true
    const wanted = Math.max(world.clockOf(this.#node) + reservedTicks, needed)
    const answers = yield* world.ask<undefined, [Reservation, number]>(this.#node, [undefined], 1, (_, reply) => {
      if (world.term !== this.#term && world.has('reserve-only-as-leader')) return
      const old = world.reservation
      const step = old.step + (raisesStep ? 1 : 0)
      world.reservation = { term: this.#term, step, ceiling: Math.max(wanted, old.ceiling + 8) }
      world.note('term', this.#term, 'reserves step', step, 'and ceiling', world.reservation.ceiling)
      reply([world.reservation, old.ceiling])
    })
    if (!answers) return false
    const [reservation, floor] = answers.get(undefined)!
    if (!this.#reservation && world.has('above-old-ceiling')) this.#floor = floor
    this.#reservation = reservation
    this.#needsStep = false
    return true
  }

  *#read(): Process<KeyRecord | undefined> {
    const world = this.#world
    const { replicas, majority, random } = world
    // A bucket's R may be larger than a majority, and may change at any time.
    const r = world.has('majority-read') ? (random.chance(0.7) ? majority : replicas.length) : Math.max(1, majority - 1)
    const skipped = r < replicas.length ? random.pick(replicas) : undefined
    const asked = replicas.filter((node) => node !== skipped)
    const isEnough = (answers: ReadonlyMap<Node, Snapshot>): boolean => {
      const verified = [...answers.values()].filter((each) => !each.isUnverified).length
      const overlaps = verified >= Math.min(r, replicas.length - majority + 1) || answers.size === replicas.length
      return answers.size >= r && (overlaps || !world.has('unverified-completes-no-read'))
    }
    const targets = replicas.some((node) => node.isUnverified) ? replicas : asked
    const answers = yield* world.ask<Node, Snapshot>(this.#node, targets, isEnough, (node, reply) => reply({ ...node }))
    if (!answers) return undefined
    const read = [...answers.values()].map((each) => each.record).reduce((a, b) => merge(world.resolution, a, b))
    if (!world.has('read-repair')) return read
    const stale = replicas.filter((node) => !answers.has(node) || !hasSeen(answers.get(node)!.record, read))
    // The read ends once fewer than a majority lack the result. A plain read ends once fewer than R do.
    const copies = replicas.length + 1 - (world.has('repair-to-majority') ? majority : r)
    const missing = copies - (replicas.length - stale.length)
    return missing <= 0 || (yield* replicate(world, this.#node, stale, missing, read)) ? read : undefined
  }

  /** By the lease, or else by a strong read of the reservation. */
  *#confirm(): Process<boolean> {
    const world = this.#world
    if (world.term === this.#term && world.random.chance(0.8)) return true
    const answers = yield* world.ask<undefined, number>(this.#node, [undefined], 1, (_, reply) =>
      reply(world.reservation.term),
    )
    return answers?.get(undefined) === this.#term
  }

  get #aboveFence(): number {
    return (
      this.#node.fence +
      (this.#world.hasOneOrder ? lagTicks : 0) +
      (this.#world.has('step-above-fence') ? this.#reservation!.step : 1)
    )
  }

  /** Returns the partition's next stamp. */
  *#nextTime(): Process<number | undefined> {
    const world = this.#world
    const node = this.#node
    const previous = world.has('above-previous-stamp') ? this.#time : 0
    const least = Math.max(previous + 1, this.#floor + 1, this.#aboveFence)
    // A leader also renews its ceiling before it has to.
    if (!(yield* this.#reserve(Math.max(least, world.random.chance(0.5) ? world.clockOf(node) : 0)))) return undefined
    const { ceiling } = this.#reservation!
    const clock = world.clockOf(node)
    this.#time = Math.max(least, world.has('below-own-ceiling') ? Math.min(clock, ceiling) : clock)
    if (this.#time > clock) world.hasSkew = true
    return this.#time
  }

  #stamp(time: number, read: KeyRecord): number {
    const world = this.#world
    const { step, ceiling } = this.#reservation!
    // A collected record stays in the model, for the invariants, but its stamp is unknown to the leader.
    const latest = isCollectable(world, read, world.collectedThrough) ? 0 : latestTime(read)
    const stamp = Math.max(time, latest + (world.has('step-for-future-keys') ? step : 1))
    if (stamp <= ceiling && world.has('advance-to-stamp')) this.#time = Math.max(this.#time, stamp)
    if (stamp > time) world.hasSkew = true
    return stamp
  }
}

export const isCollectable = (world: World, { siblings }: KeyRecord, through: number): boolean =>
  siblings.every((each) => each.stamp <= through && world.nodes.every((node) => each.expiresAt <= world.clockOf(node)))
