/*
 * A conditional write runs at the leader of the strong partition:
 * 1. It waits in the key's queue. Each leadership first commits a reservation: its term, a step and a ceiling.
 * 2. It reads at a majority, with read repair.
 * 3. The leader confirms that no successor has reserved, and evaluates the condition.
 * 4. The leader chooses a stamp above those of all earlier conditional writes, even of those that it has not read.
 * 5. A replica mints with exactly that stamp, or refuses.
 * 6. The replica writes to a majority.
 * 7. The leader confirms again, and acknowledges.
 */
import { checkAcknowledgement, checkRead, checkRefusal, checkSurvival } from './invariants.js'
import {
  ancestorsOf,
  covers,
  hasSeen,
  type KeyRecord,
  latestStamp,
  merge,
  mint,
  type NewWrite,
  type Request,
  type Write,
} from './records.js'
import { type Node, type Process, type Reservation, Violation, type World } from './world.js'

/** How far a ceiling is ahead of the leader's clock. */
const reservedTicks = 60

type Outcome = Write | 'refused' | 'uncertain'

/** Returns whether the replica accepts the record. It rejects late writes up to the repaired time. */
export function store(world: World, node: Node, record: KeyRecord): boolean {
  if (record.siblings.some((each) => each.stamp <= world.collectedThrough && !covers(node.record, each))) return false
  node.record = merge(world.resolution, node.record, record)
  return true
}

function replicate(
  world: World,
  from: Node,
  to: readonly Node[],
  count: number,
  record: KeyRecord,
): Process<Map<Node, KeyRecord> | undefined> {
  const isCutOff = world.random.chance(world.partialWriteRate)
  return world.ask<Node, KeyRecord>(from, to, count, (node, reply) => {
    if (!isCutOff && store(world, node, record)) reply(node.record)
  })
}

/** Mints, and writes to `quorum` replicas. Returns the write, and the latest stamp in the answers if enough came. */
function* mintAndWrite(
  world: World,
  node: Node,
  context: KeyRecord,
  newWrite: NewWrite,
  quorum: number,
): Process<[Write, number | undefined]> {
  node.record = mint(world.resolution, node.record, context, node.id, newWrite)
  const write = node.record.siblings.at(-1)!
  world.note('node', node.id, 'mints', write.name, 'at', write.stamp)
  checkSurvival(world)
  const others = world.replicas.filter((each) => each !== node)
  const answers = yield* replicate(world, node, others, quorum - 1, node.record)
  return [write, answers && Math.max(0, ...[...answers.values()].map(latestStamp))]
}

export function* plainWrite(world: World, node: Node, name: string): Process {
  const stamp = Math.max(world.clockOf(node), latestStamp(node.record) + 1, node.fence + 1)
  const newWrite = { name, stamp, expiresAt: Number.POSITIVE_INFINITY, ancestors: ancestorsOf(node.record) }
  const [write, latest] = yield* mintAndWrite(world, node, node.record, newWrite, world.majority)
  if (latest !== undefined) world.acknowledged.push(write)
}

/** Steps 5 and 6, at a replica. */
function* mintConditional(
  world: World,
  node: Node,
  read: KeyRecord,
  newWrite: NewWrite,
  reply: (outcome: Outcome) => void,
): Process {
  const isStale = !hasSeen(read, node.record) || newWrite.stamp <= latestStamp(node.record)
  if ((isStale && world.has('minter-refuses')) || newWrite.stamp <= node.fence) {
    world.note('node', node.id, 'refuses', newWrite.name)
    world.start(readRepair(world, node))
    return reply('refused')
  }
  const request = newWrite.request!
  if (request.isMinted) throw new Violation(`${request.name} takes effect twice`)
  request.isMinted = true
  checkRefusal(request)
  const quorum = world.majority - (world.has('majority-write') ? 0 : 1)
  const [write, latest] = yield* mintAndWrite(world, node, read, newWrite, quorum)
  if (latest !== undefined && latest <= write.stamp) return reply(write)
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
  #reservation: Reservation | undefined
  /** The latest stamp that it has chosen within its ceiling. */
  #time = 0
  #floor = 0
  #needsStep = false
  readonly #queue: (() => void)[] = []

  constructor(world: World, node: Node) {
    this.#world = world
    this.#node = node
    this.#term = ++world.term
    world.note('node', node.id, 'leads term', this.#term)
  }

  *write(name: string): Process {
    const world = this.#world
    const request: Request = {
      name,
      term: this.#term,
      beganAt: world.now,
      endedAt: Number.POSITIVE_INFINITY,
      isMinted: false,
      isRefused: false,
    }
    const acknowledgedBefore = [...world.acknowledged]
    yield (resume) => {
      if (this.#queue.push(resume) === 1 || !world.has('queue-per-key')) world.after(0, this.#node, resume)
    }
    let outcome: Outcome = 'refused'
    for (let attempt = 0; attempt < 2 && outcome === 'refused'; attempt++)
      outcome = yield* this.#attempt(request, acknowledgedBefore)
    request.endedAt = world.now
    request.isRefused = outcome === 'refused'
    world.note(name, 'is', typeof outcome === 'string' ? outcome : 'acknowledged')
    checkRefusal(request)
    if (typeof outcome !== 'string') {
      checkAcknowledgement(world, outcome)
      world.acknowledged.push(outcome)
      checkSurvival(world)
    }
    this.#queue.shift()
    if (this.#queue[0] && world.has('queue-per-key')) world.after(0, this.#node, this.#queue[0])
  }

  *#attempt(request: Request, acknowledgedBefore: readonly Write[]): Process<Outcome> {
    const world = this.#world
    const { random } = world
    if (world.has('reserve-before-read') && !(yield* this.#reserve())) return 'refused'
    const read = yield* this.#read()
    if (!read) return 'refused'
    world.note(
      request.name,
      'of term',
      this.#term,
      'reads',
      read.siblings.map((each) => each.name).join('+') || 'nothing',
    )
    if (!world.has('reserve-before-read') && !(yield* this.#reserve())) return 'refused'
    if (world.has('confirm-after-read') && !(yield* this.#confirm())) return 'refused'
    checkRead(request, read, acknowledgedBefore)
    const clock = world.clockOf(this.#node)
    // Some requests need the key to be absent. The others write whatever they find, as an increment does.
    if (random.chance(0.1) && read.siblings.some((each) => each.expiresAt > clock)) return 'refused'
    const stamp = yield* this.#stamp(read)
    if (stamp === undefined) return 'refused'
    const isBeyondCeiling = stamp > this.#reservation!.ceiling
    const expiresAt = random.pick([0, clock + 10, Number.POSITIVE_INFINITY])
    const write: NewWrite = { name: request.name, stamp, expiresAt, ancestors: ancestorsOf(read), request }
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
    const answers = yield* world.ask<Node, KeyRecord>(this.#node, asked, r, (node, reply) => reply(node.record))
    if (!answers) return undefined
    const read = [...answers.values()].reduce((a, b) => merge(world.resolution, a, b))
    if (!world.has('read-repair')) return read
    const stale = replicas.filter((node) => !answers.has(node) || !hasSeen(answers.get(node)!, read))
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

  *#stamp(read: KeyRecord): Process<number | undefined> {
    const world = this.#world
    const node = this.#node
    const { step } = this.#reservation!
    const previous = world.has('above-previous-stamp') ? this.#time : 0
    const least = Math.max(previous + 1, this.#floor + 1, node.fence + (world.has('step-above-fence') ? step : 1))
    // A leader also renews its ceiling before it has to.
    if (!(yield* this.#reserve(Math.max(least, world.random.chance(0.5) ? world.clockOf(node) : 0)))) return undefined
    const { ceiling } = this.#reservation!
    const clock = world.clockOf(node)
    this.#time = Math.max(least, world.has('below-own-ceiling') ? Math.min(clock, ceiling) : clock)
    // A collected record stays in the model, for the invariants, but its stamp is unknown to the leader.
    const latest = isCollectable(world, read, world.collectedThrough) ? 0 : latestStamp(read)
    const stamp = Math.max(this.#time, latest + (world.has('step-for-future-keys') ? step : 1))
    if (stamp <= ceiling && world.has('advance-to-stamp')) this.#time = stamp
    return stamp
  }
}

export const isCollectable = (world: World, { siblings }: KeyRecord, through: number): boolean =>
  siblings.every((each) => each.stamp <= through && world.nodes.every((node) => each.expiresAt <= world.clockOf(node)))
