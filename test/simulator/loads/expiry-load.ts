import { gates } from '@caskade/cluster/internal'
import { type CounterOperation, checkCounters } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { SimulatedServer } from '@caskade/server/simulated'
import { conditionsBeginMs } from '../plans/condition-plans.js'
import type { Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import { requester } from './condition-load.js'

interface Reply {
  readonly outcome: 'acknowledged' | 'refused' | 'unknown'
  readonly text: string
  readonly invokedAt: number
  readonly answeredAt: number
}

/** A key that has been set to `old`, and then gets changes of expiry, and one deletion or replacement. */
interface Session {
  readonly key: string
  readonly changes: Reply[]
  replacement?: Reply
}

interface Counter {
  readonly key: string
  readonly history: CounterOperation[]
  /** Whether an `EXPIRE` has been acknowledged after an acknowledged `INCR`. */
  expires: boolean
}

const hourSeconds = '3600'
/** For this long after a stall, plain writes may still bypass the leader, or it may have a successor. */
const bypassMs = 1000

/**
 * Clients that change the expiry of multi-master keys with Redis commands. No such change may revive a session that was
 * deleted or replaced, lose a count, or leave a counter without its expiry.
 */
export class ExpiryLoad {
  readonly counts = { changes: 0, uncertain: 0, replacements: 0, replacedInStall: 0, excused: 0, increments: 0 }
  readonly #world: World
  readonly #random: SeededRandom
  readonly #prefixes: readonly string[]
  readonly #sessions: Session[] = []
  readonly #counters = new Map<string, Counter>()
  readonly #violations: string[] = []
  readonly #isCalm: boolean
  readonly #hasRevisions: boolean
  #isStopped = false

  constructor(world: World, { conditions, faults, protocol = gates.oneOrder.protocol }: Plan) {
    this.#hasRevisions = protocol >= gates.oneOrder.protocol
    this.#world = world
    this.#isCalm = faults.length === 0
    this.#random = randomStream(world.options.seed, 'expiries')
    this.#prefixes = conditions!.buckets.map(({ name }) => `${name}:${conditions!.tags[0]}`)
    world.at(conditionsBeginMs, () => {
      for (let client = 0; client < 8; client++) void this.#runSessions()
      for (const prefix of this.#prefixes) for (let client = 0; client < 4; client++) void this.#count(prefix)
    })
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Call it after the cluster has recovered. */
  async check(): Promise<string[]> {
    let isDone = false
    this.#world.after(0, async () => {
      for (const session of this.#sessions) await this.#checkSession(session)
      for (const counter of this.#counters.values()) await this.#checkCounter(counter)
      isDone = true
    })
    await this.#world.run(this.#world.nowMs + 60_000, () => isDone)
    return isDone ? this.#violations : ['the keys did not answer after the faults']
  }

  async #runSessions(): Promise<void> {
    const random = this.#random
    while (!this.#isStopped) {
      const session: Session = { key: `${random.pick(this.#prefixes)}session${this.#sessions.length}`, changes: [] }
      const { key } = session
      this.#sessions.push(session)
      if ((await this.#call('SET', key, 'old', 'EX', hourSeconds)).outcome !== 'acknowledged') continue
      const renew = async (): Promise<void> => {
        while (session.replacement === undefined && !this.#isStopped) {
          const words = random.pick([
            ['EXPIRE', key, hourSeconds],
            ['GETEX', key, 'EX', hourSeconds],
            ['PERSIST', key],
          ])
          session.changes.push(await this.#changeExpiry(...words))
          await this.#sleep(random.below(10))
        }
      }
      void renew()
      await this.#sleep(random.between(20, 700))
      session.replacement = await (random.chance(0.5) ? this.#call('DEL', key) : this.#call('SET', key, 'new'))
    }
  }

  /** Counts as a rate limiter does, with a key for each window of time. Only the first request sets the expiry. */
  async #count(prefix: string): Promise<void> {
    while (!this.#isStopped) {
      const key = `${prefix}counter${Math.floor(this.#world.nowMs / 50)}`
      const counter = this.#counters.get(key) ?? { key, history: [], expires: false }
      const { history } = counter
      this.#counters.set(key, counter)
      const { text, ...request } = await this.#call('INCR', key)
      const isCounted = request.outcome === 'acknowledged'
      history.push({ ...request, client: 0, key, count: isCounted ? Number(text.slice(1)) : undefined })
      this.counts.increments += Number(isCounted)
      if (text === ':1\r\n' && (await this.#changeExpiry('EXPIRE', key, hourSeconds)).outcome === 'acknowledged')
        counter.expires = true
      await this.#sleep(this.#random.below(30))
    }
  }

  async #checkSession({ key, changes, replacement }: Session): Promise<void> {
    if (replacement?.outcome !== 'acknowledged') return
    const { invokedAt, answeredAt } = replacement
    const { stalls } = this.#world
    const isInShortStall = stalls.some(
      ({ fromMs, toMs, isShort }) => isShort && fromMs < invokedAt && answeredAt < toMs,
    )
    this.counts.replacements++
    this.counts.replacedInStall += Number(isInShortStall)
    let hasOld = false
    await new Promise<void>((resolve) =>
      this.#server().use(
        (router) => router.read(Buffer.from(key), { consistency: 'all' }, requester),
        (entry) => {
          hasOld = (entry?.siblings ?? (entry ? [entry] : [])).some(
            ({ value }) => Buffer.from(value).toString() === 'old',
          )
          resolve()
        },
      ),
    )
    if (!hasOld) return
    // Until an upgrade is finished, a change of expiry races the plain writes that bypass its stalled leader.
    const overlaps = changes.some(
      (each) => each.invokedAt < answeredAt && (each.outcome === 'unknown' || invokedAt < each.answeredAt),
    )
    const isNearStall = stalls.some(({ fromMs, toMs }) => fromMs < answeredAt && invokedAt < toMs + bypassMs)
    if (!this.#hasRevisions && overlaps && isNearStall && !isInShortStall) this.counts.excused++
    else this.#violations.push(`${key}: a change of expiry has revived the value that was replaced at ${answeredAt}`)
  }

  async #checkCounter({ key, history, expires }: Counter): Promise<void> {
    const { text, ...request } = await this.#call('GET', key)
    history.push({ ...request, outcome: 'unchanged', client: 0, key, count: Number(text.split('\r\n')[1]) })
    this.#violations.push(...checkCounters(history))
    const ttl = (await this.#call('TTL', key)).text
    if (expires && !/^:\d/.test(ttl)) this.#violations.push(`${key}: after INCR and EXPIRE, its TTL is ${ttl.trim()}`)
  }

  async #changeExpiry(...words: string[]): Promise<Reply> {
    const reply = await this.#call(...words)
    this.counts.changes++
    this.counts.uncertain += Number(reply.outcome === 'unknown')
    return reply
  }

  #server(): SimulatedServer {
    const serving = this.#world.nodes.filter(
      ({ process }) => process?.server?.router.localMember?.buckets !== undefined,
    )
    return this.#random.pick(serving.filter(({ isPaused }) => !isPaused)).process!.server!
  }

  #call(...words: string[]): Promise<Reply> {
    const world = this.#world
    const invokedAt = world.nowMs
    return new Promise((resolve) =>
      this.#server().call(words, (text = '-UNCERTAIN') => {
        const outcome = text.startsWith('-UNCERTAIN') ? 'unknown' : text.startsWith('-') ? 'refused' : 'acknowledged'
        world.trace.log(world.nowMs, `${words.join(' ')} from ${invokedAt}: ${text.trim()}`)
        if (this.#isCalm && outcome !== 'acknowledged')
          this.#violations.push(`${words[1]}: without faults, ${words[0]} gets ${text.trim()}`)
        const reply = { outcome, text, invokedAt, answeredAt: world.nowMs } as const
        world.after(outcome === 'acknowledged' ? 0 : 20, () => resolve(reply))
      }),
    )
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(ms, resolve))
  }
}
