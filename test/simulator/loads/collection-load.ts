import type { SeededRandom } from '@caskade/engine/testing'
import type { SimulatedServer } from '@caskade/server/simulated'
import { randomStream } from '../world/random-stream.js'
import { type SimulatedNode, wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { CollectionCommands, elementsIn, type Words } from './collection-commands.js'
import { CollectionRecords } from './collection-model.js'

/** The collector begins a round at least once a minute. */
const collectedMs = 130_000
/** Errors that faults or the other clients can cause. */
const expectedError = /^-(TRYAGAIN|UNCERTAIN|MISCONF|WRONGTYPE|NOGROUP|BUSYGROUP|ERR no such key)/

const isUnknown = (reply: string | undefined): reply is undefined =>
  reply === undefined || reply.startsWith('-UNCERTAIN')

/**
 * Clients of the server's real commands over collections, with tiny pages, while its real collector runs. The pages are checked
 * after each commit and in the end at each owner. Each element of a queue must be popped once.
 */
export class CollectionLoad {
  readonly #world: World
  readonly #random: SeededRandom
  readonly #commands: CollectionCommands
  /** What is committed, by partition. */
  readonly #committed: CollectionRecords[]
  /** The first one. */
  #problem: string | undefined
  readonly #errors: string[] = []
  readonly #pushed = new Map<string, 'acknowledged' | 'unknown'>()
  readonly #popped: string[] = []
  /** So many elements may have gone to pops whose reply nobody can know. */
  #mayBeLost = 0
  #running = 0
  #isStopped = false
  readonly #counts = { commits: 0, blockingPops: 0, unknownPops: 0, undone: 0, garbage: 0, large: 0, checkedAtEnd: 0 }

  constructor(world: World, partitions: number, hasOnlyCached = false) {
    this.#world = world
    const random = randomStream(world.options.seed, 'collections')
    this.#random = random
    this.#commands = new CollectionCommands(random)
    this.#committed = Array.from({ length: partitions }, () => new CollectionRecords())
    world.strongLog.onCommit = (partition, entry) => {
      const records = this.#committed[partition]!
      if (!records.apply(entry) || this.#problem !== undefined) return
      this.#counts.commits++
      const { problem } = records
      if (problem !== undefined)
        this.#problem = `after the commit of ${entry.time} in partition ${partition}, ${problem}`
      else this.#counts.garbage = Math.max(this.#counts.garbage, records.garbage(0))
    }
    // It waits for no reply, so that it also writes while some nodes do not answer.
    this.#repeat(hasOnlyCached ? 20 : 300, (server, next) => {
      this.#call(server, this.#commands.cached(), () => {})
      next()
    })
    if (hasOnlyCached) return
    for (let count = random.between(1, 4); count > 0; count--)
      this.#repeat(300, (server, next) => this.#push(server, next))
    for (let count = random.between(2, 6); count > 0; count--)
      this.#repeat(100, (server, next) => this.#pop(server, next))
    for (let count = random.between(1, 4); count > 0; count--)
      this.#repeat(200, (server, next) => this.#call(server, this.#commands.other(), next))
    this.#repeat(1000, (server, next) => this.#pushAndUndo(server, next))
    // As FLUSHDB and FLUSHALL do. Otherwise few rounds of the collector would meet a fault.
    this.#repeat(500, (server, next) => {
      server.use(async ({ garbage }) => (random.chance(0.3) ? garbage.collectEverywhere() : garbage.wake()))
      next()
    })
  }

  stop(): void {
    this.#isStopped = true
  }

  /** A client, which asks another node each time. */
  #repeat(pauseMsMax: number, step: (server: SimulatedServer, next: () => void) => void): void {
    const next = () => this.#repeat(pauseMsMax, step)
    this.#world.after(this.#random.next() * pauseMsMax, () => {
      if (this.#isStopped) return
      const server = this.#random.pick(this.#world.nodes).process?.server
      if (server === undefined) next()
      else step(server, next)
    })
  }

  #call(server: SimulatedServer, words: Words, answered: (reply: string | undefined) => void): void {
    const { trace } = this.#world
    this.#running++
    server.call(words, (reply) => {
      this.#running--
      this.#counts.large += server.largeCommands
      server.largeCommands = 0
      const text = `${words.slice(0, 8).join(' ')} -> ${JSON.stringify(reply?.slice(0, 200))}`
      trace.text(text)
      trace.log(this.#world.nowMs, text)
      if (reply?.startsWith('-') && !expectedError.test(reply)) this.#errors.push(text)
      answered(reply)
    })
  }

  #push(server: SimulatedServer, next: () => void): void {
    const words = this.#commands.push()
    this.#call(server, words, (reply) => {
      if (isUnknown(reply) || !reply.startsWith('-'))
        for (const element of elementsIn(words.join()))
          this.#pushed.set(element, isUnknown(reply) ? 'unknown' : 'acknowledged')
      next()
    })
  }

  #pushAndUndo(server: SimulatedServer, next: () => void): void {
    const undone = this.#commands.undonePush()
    server.use(
      () => server.exec(undone.queue),
      (_, error) => {
        if (error?.message.includes('invalid expire time')) this.#counts.undone++
      },
    )
    this.#call(server, undone.next, next)
  }

  #pop(server: SimulatedServer, next: () => void): void {
    const { words, count } = this.#commands.pop()
    const isBlocking = /^[BX]/.test(words[0]!)
    this.#call(server, words, (reply) => {
      const elements = count === 0 ? [] : elementsIn(reply ?? '')
      this.#popped.push(...elements)
      if (isBlocking && elements.length > 0) this.#counts.blockingPops++
      // A blocking pop learns its reply as long as its own node lives and is not isolated.
      if (reply === undefined || (isUnknown(reply) && (!isBlocking || server.router.localMember!.isInMinority))) {
        this.#mayBeLost += count
        this.#counts.unknownPops++
      }
      if (reply?.startsWith('-NOGROUP')) this.#call(server, this.#commands.createGroup, next)
      else next()
    })
  }

  /** After all faults have ended. */
  async check(): Promise<string[]> {
    const world = this.#world
    // Large commands of one key take turns. With small pages and a slow network, each needs many seconds.
    for (let before = Number.POSITIVE_INFINITY; this.#running > 0 && this.#running < before;) {
      before = this.#running
      await world.run(world.nowMs + 20_000, () => this.#running < before)
    }
    if (this.#running > 0) return [`${this.#running} commands over collections have no answer`]
    if (this.#problem !== undefined) return [this.#problem]
    // A damaged record may be a page, and a transaction may be lost in one of its partitions.
    if (world.strongLog.lost.size > 0 || world.events['only-copy-damaged']) return []
    this.#counts.checkedAtEnd++
    // Nobody wakes the collector now.
    for (const untilMs = world.nowMs + collectedMs; this.#garbage() > 0 && world.nowMs < untilMs;)
      await world.run(world.nowMs + 1000)
    const garbage = this.#garbage()
    await world.run(world.nowMs + 3000)
    const failures = [
      this.#errors[0],
      garbage === 0 ? undefined : `${garbage} pages and owner records stay behind`,
      ...world.nodes.map((node) => this.#wrongAt(node)),
      await this.#wrongPops(),
      this.#problem,
    ]
    return failures.filter((failure) => failure !== undefined)
  }

  /** A clock may be two seconds behind. */
  #garbage(): number {
    const nowMs = wallClockBeginsMs + this.#world.nowMs - 2000
    return this.#problem ? 0 : this.#committed.reduce((sum, records) => sum + records.garbage(nowMs), 0)
  }

  /** Also at owners that have got their records by a snapshot. */
  #wrongAt({ identity, strongDisk: { store } }: SimulatedNode): string | undefined {
    const { members, rows } = this.#world.topology!
    const member = members.findLast(({ id }) => id === identity.id)?.number
    if (member === undefined || store.isCorrupt) return undefined
    const stored = rows.map(() => new CollectionRecords())
    for (const record of store.records.borrowRange({ keysOnly: false }))
      stored[store.partitionOf(record.keyBytes, 0)]!.write(record.keyBytes, {
        ...record,
        bytes: Buffer.from(record.bytes),
      })
    for (const [partition, records] of stored.entries())
      if (rows[partition]!.at(-1)!.owners.includes(member) && !records.equals(this.#committed[partition]!))
        return `owner ${member} of partition ${partition} has other heads or pages than were committed`
    return undefined
  }

  /** Empties the queues first. */
  async #wrongPops(): Promise<string | undefined> {
    const world = this.#world
    const { server } = world.nodeOf(world.topology!.members.find(({ state }) => state === 'up')!.id).process!
    for (const words of [this.#commands.createGroup, ...this.#commands.lastPops]) {
      let reply: string | undefined
      this.#call(server!, words, (answer) => {
        reply = answer
      })
      await world.run(world.nowMs + 5000, () => this.#running === 0)
      if (reply === undefined || /^-(?!BUSYGROUP)/.test(reply)) return `after the faults, ${words[0]} gets ${reply}`
      this.#popped.push(...elementsIn(reply))
    }
    const popped = new Set<string>()
    for (const element of this.#popped) {
      if (popped.has(element)) return `the element ${element} was popped twice`
      if (!this.#pushed.has(element)) return `the element ${element} was popped, although its push has failed`
      popped.add(element)
    }
    // A clock that jumps far ahead makes a partition forget the replies of pops.
    if (world.nodes.some(({ clockErrorMaxMs }) => clockErrorMaxMs >= 300_000)) return undefined
    const lost = [...this.#pushed].filter(([element, push]) => push === 'acknowledged' && !popped.has(element))
    if (lost.length <= this.#mayBeLost) return undefined
    return `${lost.length} elements such as ${lost[0]![0]} were never popped, and pops without a reply explain ${this.#mayBeLost}`
  }

  get counts(): Record<string, number> {
    return { ...this.#counts, popped: this.#popped.length }
  }
}
