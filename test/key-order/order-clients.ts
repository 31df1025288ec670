import type { SeededRandom } from '@caskade/engine/testing'
import { type Answer, type Call, type CallSource, type Ports, ttlUnitMs } from './calls.js'
import { findDisorder, type ObservedStep, type Step } from './order-check.js'
import { batchPut, clientCommandCall, httpCall, httpRead, packageCall } from './record-calls.js'
import { multiCall, pipelineCall, plainCall, severalKeysCall } from './redis-calls.js'

export interface OrderOptions {
  readonly ports: Ports
  readonly random: SeededRandom
  /** The true Unix time in milliseconds. */
  now(): number
  sleep(ms: number): Promise<void>
  /** Returns the beginning of a new key in an `lww` bucket whose quorums are majorities. */
  prefix(): string
  /** The most by which a node's clock is wrong. */
  readonly skewMs: number
  /** The mean pause between a client's requests. */
  readonly pauseMs: number
  /** The share of additional `GET`s and `SET`s of the first key. */
  readonly plainShare?: number | undefined
  /** After this time without requests, keys are used again, so that their tombstones are being collected. */
  readonly restMs?: number | undefined
  /** How often each key may move to another bucket. It then gets a new version, and `MSET`s need not agree. */
  readonly moves?: number | undefined
}

/** Keys that get requests together. */
interface KeyGroup {
  readonly keys: readonly string[]
  callsLeft: number
  unknownWrites: number
  usedAt: number
}

/** To the checker, a move is a write of the same record that may happen at any time. */
const moveOf = (key: string): ObservedStep => ({
  key,
  text: 'the move',
  kind: 'plain',
  invokedAt: 0,
  answeredAt: Number.POSITIVE_INFINITY,
  run: (found) => ({ reply: '', written: found ?? undefined }),
})

const clients = 5
/** These keep the search for an order short. */
const callsPerUse = 60
const unknownWritesMax = 6
const inFlightMax = 7
/** A client does not wait longer for a response before its next request, so that a stalled node does not stop all. */
const patienceMs = 150

/**
 * Clients that send every kind of request to the same two keys, and move on to others now and then. One more client
 * races `MSET`s and batches, which must agree on their keys. See docs/internals/cluster/testing.md#one-order-for-a-key.
 */
export class OrderClients {
  readonly counts = { answered: 0, refused: 0, unknown: 0, races: 0, reused: 0 }
  /** The commands, routes and methods that have got a result. */
  readonly answeredNames: Set<string> = new Set()
  readonly #options: OrderOptions
  readonly #source: CallSource
  readonly #histories = new Map<string, ObservedStep[]>()
  readonly #versions = new Map<string, number>()
  readonly #resting: KeyGroup[] = []
  readonly #open = new Set<Promise<unknown>>()
  readonly #inFlight = new Set<Step>()
  readonly #violations: string[] = []
  #group: KeyGroup | undefined
  #numbers = 0
  #running: Promise<unknown> | undefined
  #isStopped = false

  constructor(options: OrderOptions) {
    const { ports, random, now } = options
    const startMs = Math.floor(now())
    // A time to live must fit into 48 bits.
    const unique = (): number => 1 + (this.#numbers++ % 100_000)
    const expiry = (): number =>
      random.chance(0.5) ? Math.ceil(now()) + random.between(1, 300) : startMs + unique() * ttlUnitMs
    this.#options = options
    this.#source = {
      ports,
      random,
      startMs,
      versions: this.#versions,
      turns: { read: 0, plain: 0, conditional: 0 },
      unique,
      expiry,
    }
  }

  /** It may be called again once `stop` has resolved. */
  start(): void {
    this.#isStopped = false
    const loops = Array.from({ length: clients }, () => this.#repeat(() => this.#send(this.#drawCall())))
    this.#running = Promise.all([...loops, this.#options.moves ? undefined : this.#repeat(() => this.#race(), 10)])
  }

  /** Resolves when no request is in flight. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
    while (this.#open.size > 0) await Promise.all(this.#open)
  }

  /** Reads every key once more, and returns the violations. Call it after `stop`, once the faults have ended. */
  async check(): Promise<string[]> {
    for (const key of this.#histories.keys()) {
      const [answer] = await this.#send(httpRead(this.#source, [key]))
      if (typeof answer === 'string') this.#violations.push(`${key}: after the faults, a read is ${answer}`)
    }
    const { skewMs, moves = 0 } = this.#options
    const disorders = this.#histories
      .entries()
      .map(([key, steps]) => findDisorder([...steps, ...Array.from({ length: moves }, () => moveOf(key))], skewMs))
    return [...this.#violations, ...disorders.filter((each) => each !== undefined)]
  }

  async #repeat(request: () => Promise<unknown>, slowdown = 1): Promise<void> {
    const { random, sleep, pauseMs } = this.#options
    while (!this.#isStopped) {
      const pending = request().finally(() => this.#open.delete(pending))
      this.#open.add(pending)
      await Promise.race([pending, sleep(patienceMs)])
      await sleep(2 * slowdown * pauseMs * random.next())
    }
  }

  #newKeys(): string[] {
    return [0, 1].map(() => {
      const key = `${this.#options.prefix()}key${this.#histories.size}.`
      this.#histories.set(key, [])
      return key
    })
  }

  #currentGroup(): KeyGroup {
    const { now, restMs = Number.POSITIVE_INFINITY } = this.#options
    const group = this.#group
    if (group !== undefined && group.callsLeft > 0) return group
    if (group !== undefined && group.unknownWrites < unknownWritesMax) this.#resting.push(group)
    const rested = (this.#resting[0]?.usedAt ?? now()) < now() - restMs ? this.#resting.shift() : undefined
    if (rested !== undefined) this.counts.reused++
    this.#group = {
      unknownWrites: 0,
      ...rested,
      keys: rested?.keys ?? this.#newKeys(),
      callsLeft: callsPerUse,
      usedAt: 0,
    }
    return this.#group
  }

  #drawCall(): Call {
    const source = this.#source
    const { random, ports } = source
    const group = this.#currentGroup()
    const { keys } = group
    const key = random.pick(keys)
    group.callsLeft--
    group.usedAt = this.#options.now()
    // While many requests wait for a stalled leader, go on with those that need none.
    const inFlight = [...this.#inFlight].filter((step) => step.key === key).length
    if (inFlight >= 2 * inFlightMax) group.callsLeft = 0
    if (inFlight >= inFlightMax) return plainCall(source, key)
    // Leave tombstones to collect.
    if (group.callsLeft === 0) return severalKeysCall(source, keys, 'del')
    if (random.chance(this.#options.plainShare ?? 0)) return plainCall(source, keys[0]!)
    const draw = random.next()
    if (draw < 0.45) return pipelineCall(source, key)
    if (draw < 0.52) return multiCall(source, key)
    if (draw < 0.6) return severalKeysCall(source, keys)
    if (draw < 0.78) return httpCall(source, keys)
    if (draw < 0.84 || ports.database === undefined) return clientCommandCall(source, key)
    return packageCall(source, ports.database(), keys)
  }

  /** Writes two new keys with concurrent requests. Once all have succeeded, both must have the value of the same one. */
  async #race(): Promise<void> {
    const source = this.#source
    const keys = this.#newKeys()
    const write = (): Call =>
      source.random.chance(0.5) ? severalKeysCall(source, keys, 'mset') : batchPut(source, keys)
    for (let round = 0; round < 5 && !this.#isStopped; round++) {
      const answers = await Promise.all([write(), write(), write()].map((call) => this.#send(call)))
      if (answers.flat().includes('unknown')) return
      const [left, right] = await this.#send(httpRead(source, keys))
      if (typeof left !== 'object' || typeof right !== 'object') continue
      this.counts.races++
      if (left.reply !== right.reply)
        this.#violations.push(`${keys}: concurrent writes of both keys have left ${left.reply} and ${right.reply}`)
    }
  }

  async #send({ names, steps, send }: Call): Promise<readonly Answer[]> {
    const { now } = this.#options
    const invokedAt = now()
    for (const step of steps) this.#inFlight.add(step)
    const answers = await send().catch((error: Error): Answer[] => {
      this.#violations.push(`${steps[0]!.key}: ${steps[0]!.text} got a wrong response: ${error.message}`)
      return steps.map(() => 'unknown')
    })
    for (const step of steps) this.#inFlight.delete(step)
    if (answers.every((answer) => typeof answer === 'object')) for (const name of names) this.answeredNames.add(name)
    let previous: ObservedStep | undefined
    for (const [i, step] of steps.entries()) {
      const answer = answers[i]!
      // EVALSHA fails at a node that has not seen the script yet.
      if (answer === 'refused' && step.text.startsWith('evalsha')) continue
      this.counts[typeof answer === 'object' ? 'answered' : answer]++
      if (answer === 'refused') continue
      const result = answer === 'unknown' ? { answeredAt: Number.POSITIVE_INFINITY } : { ...answer, answeredAt: now() }
      const observed = { ...step, invokedAt, ...result, follows: previous?.key === step.key ? previous : undefined }
      this.#histories.get(step.key)!.push(observed)
      if (answer !== 'unknown') previous = observed
      if (answer !== 'unknown' && answer.version) this.#versions.set(step.key, answer.version)
      const group = [this.#group, ...this.#resting].find((each) => each?.keys.includes(step.key))
      if (answer === 'unknown' && step.kind !== 'read' && group && ++group.unknownWrites >= unknownWritesMax)
        group.callsLeft = Math.min(group.callsLeft, 20)
    }
    return answers
  }
}
