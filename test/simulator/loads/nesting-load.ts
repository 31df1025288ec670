import type { SeededRandom } from '@caskade/engine/testing'
import type { RequestError, Router } from '@caskade/server/simulated'
import { conditionsBeginMs } from '../plans/condition-plans.js'
import type { Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'

type Operation = Parameters<Router['write']>[0]
type Answer<T> = { readonly outcome: 'ok'; readonly result: T } | { readonly outcome: 'refused' | 'unknown' }

/** A key is written once and deleted once. These are the times at which its requests began and ended. */
interface Key {
  readonly name: string
  /** The key's write was acknowledged. */
  writtenAt: number
  /** The first deletion began. */
  deletingAt: number
  /** From then on, the key is certainly absent. */
  goneAt: number
}

/** The simulator's strong store needs keys that begin with their hash tag. */
const prefixes: readonly string[] = ['', '{a', '{ab', '{abc', '{ac', '{b']
/** The keys of a stem belong to the same bucket. */
const stems: readonly string[] = ['{a', '{ab', '{abc', '{abd', '{ac', '{ad', '{b', '{z']
const requester = { session: undefined, context: undefined, setSession(): void {}, setContext(): void {} }
const refusals =
  /UNAVAILABLE|OVERLOADED|DISK_FULL|READ_ONLY|CONFLICT|WRONG_BUCKET_KIND|BUCKET_NOT_EMPTY|BUCKET_EXISTS|NO_SUCH_BUCKET/
const never = Number.POSITIVE_INFINITY

const operationOf = (type: 'put' | 'delete', { name }: Key): Operation => ({
  type,
  key: Buffer.from(name),
  value: Buffer.from(type === 'put' ? name : ''),
  tag: 0,
  expiresAt: 0,
  ttlMs: 0,
  conditions: [],
})

/**
 * Administrators create and delete nested buckets of both kinds, while clients write, read, list and delete their keys.
 * No change may hide a key or bring one back, and a listing has each key once.
 */
export class NestingLoad {
  readonly counts = { created: 0, deleted: 0, notEmpty: 0, nested: 0, reads: 0, listings: 0 }
  readonly #world: World
  readonly #random: SeededRandom
  readonly #plan: Plan
  readonly #keys: Key[] = []
  readonly #violations: string[] = []
  #isStopped = false

  constructor(world: World, plan: Plan) {
    this.#world = world
    this.#plan = plan
    this.#random = randomStream(plan.seed, 'nesting')
    world.at(conditionsBeginMs, () => {
      for (const pauseMs of [150, 900]) void this.#repeat(pauseMs, () => this.#changeBucket())
      void this.#repeat(600, () => void this.#useKeys(this.#random.pick(stems), 2500))
      void this.#repeat(300, () => this.#list(this.#random.pick(prefixes)))
    })
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Call it after the cluster has recovered. Checks the keys that are left, and that no change is. */
  async check(): Promise<string[]> {
    const world = this.#world
    let isDone = false
    world.after(0, async () => {
      const { listings } = this.counts
      await this.#list('')
      if (this.counts.listings === listings) this.#violations.push('after the faults, a listing fails')
      for (const key of this.#keys) await this.#read(key)
      isDone = true
    })
    await world.run(world.nowMs + 60_000, () => isDone)
    const unfinished = world.topology!.prefixes!.filter(({ state }) => state !== 'active')
    return [
      ...this.#violations,
      ...(isDone ? [] : ['after the faults, the keys of nested buckets do not answer']),
      ...unfinished.map(({ prefix, state }) => `after the faults, the bucket "${prefix}" is still ${state}`),
    ]
  }

  async #repeat(pauseMs: number, action: () => Promise<void> | void): Promise<void> {
    while (!this.#isStopped) {
      await action()
      await this.#sleep(2 * pauseMs * this.#random.next())
    }
  }

  async #changeBucket(): Promise<void> {
    const random = this.#random
    const prefix = random.pick(prefixes)
    const exists = this.#world.topology!.prefixes!.some((each) => each.prefix === prefix)
    // Most buckets are empty when the change begins, so these writes race with its fence.
    for (let left = random.pick([0, 0, 1, 2]); left > 0; left--)
      void this.#sleep(random.below(150)).then(() => this.#useKeys(prefix || '{z', 400))
    const n = random.pick([1, 3, this.#plan.replicas])
    const settings = random.chance(0.4)
      ? { kind: 'strong' as const }
      : {
          kind: 'multi-master' as const,
          n: Math.min(n, this.#plan.replicas),
          rule: random.pick(['lww', 'siblings'] as const),
        }
    if (exists && random.chance(0.5)) return
    const { outcome } = await this.#request(
      `${exists ? 'delete' : JSON.stringify(settings)} "${prefix}"`,
      async ({ clusterParts }) =>
        exists
          ? clusterParts!.bucketSettings.delete(prefix)
          : void (await clusterParts!.bucketSettings.put(prefix, settings)),
    )
    if (outcome !== 'ok') return
    this.counts[exists ? 'deleted' : 'created']++
    const outer = this.#world.topology!.prefixes!.filter(
      (each) => each.prefix !== prefix && prefix.startsWith(each.prefix),
    )
    if (outer.some(({ multiMaster }) => multiMaster !== '')) this.counts.nested++
  }

  /** Writes new keys, alone or in a transaction, reads them, and deletes them after up to `lifeMs`. */
  async #useKeys(stem: string, lifeMs: number): Promise<void> {
    const random = this.#random
    const keys = Array.from({ length: random.pick([1, 1, 2]) }, (): Key => {
      const key = { name: `${stem}-${this.#keys.length}}`, writtenAt: never, deletingAt: never, goneAt: never }
      this.#keys.push(key)
      return key
    })
    const puts = keys.map((key) => operationOf('put', key))
    const { outcome } = await this.#request(
      `put ${keys.map(({ name }) => name)}`,
      (router): Promise<unknown> =>
        puts.length > 1 ? router.transact(puts, {}, requester) : router.write(puts[0]!, {}, requester),
    )
    for (const key of keys) {
      if (outcome === 'refused') key.goneAt = 0
      if (outcome === 'ok') key.writtenAt = this.#world.nowMs
    }
    if (outcome === 'refused') return
    await this.#sleep(lifeMs * random.next())
    for (const key of keys) {
      await this.#read(key)
      await this.#delete(key)
    }
  }

  async #delete(key: Key): Promise<void> {
    for (; !this.#isStopped; await this.#sleep(200)) {
      key.deletingAt = Math.min(key.deletingAt, this.#world.nowMs)
      const { outcome } = await this.#request(`delete ${key.name}`, (router) =>
        router.write(operationOf('delete', key), {}, requester),
      )
      if (outcome !== 'ok') continue
      // A write with an unknown outcome may still take effect.
      if (key.writtenAt !== never) key.goneAt = this.#world.nowMs
      return
    }
  }

  async #read(key: Key): Promise<void> {
    const beganAt = this.#world.nowMs
    const answer = await this.#request(`get ${key.name}`, (router) =>
      router.read(Buffer.from(key.name), {}, requester).then((entry) => [entry].filter(Boolean).length),
    )
    if (answer.outcome !== 'ok') return
    this.counts.reads++
    this.#checkKey('a read', key, answer.result, beganAt)
  }

  async #list(prefix: string): Promise<void> {
    const beganAt = this.#world.nowMs
    const range = { database: 0, prefix: Buffer.from(prefix) }
    const keys = this.#keys.filter(({ name }) => name.startsWith(prefix))
    const limit = this.#random.pick([1, 2, 50])
    const answer = await this.#request(`list "${prefix}"`, async (router) => {
      const found: string[] = []
      await router.visit({ ...range, limit }, ({ key }) => found.push(Buffer.from(key).toString()) > 0)
      return found
    })
    if (answer.outcome !== 'ok') return
    this.counts.listings++
    for (const key of keys)
      this.#checkKey(`a listing of "${prefix}"`, key, answer.result.filter((name) => name === key.name).length, beganAt)
  }

  #checkKey(what: string, { name, writtenAt, deletingAt, goneAt }: Key, times: number, beganAt: number): void {
    const isLive = writtenAt <= beganAt && deletingAt >= this.#world.nowMs
    if (isLive ? times !== 1 : goneAt <= beganAt && times > 0)
      this.#violations.push(
        `${what} at ${beganAt} has found the ${isLive ? 'existing' : 'absent'} key ${JSON.stringify(name)} ${times} times`,
      )
  }

  /** Runs a request at a random running node. */
  #request<T>(what: string, run: (router: Router) => Promise<T>): Promise<Answer<T>> {
    const world = this.#world
    const serving = world.nodes.filter(({ process }) => process?.server?.router.localMember?.buckets !== undefined)
    if (serving.length === 0) return Promise.resolve({ outcome: 'refused' })
    const { index, process } = this.#random.pick(serving)
    const beganAt = world.nowMs
    return new Promise((resolve) =>
      process!.server!.use(
        (router) => run(router).then((result): Answer<T> => ({ outcome: 'ok', result })),
        (answer, error) => {
          world.trace.log(world.nowMs, `node ${index}, since ${beganAt}: ${what}: ${error ?? JSON.stringify(answer)}`)
          resolve(answer ?? { outcome: this.#outcomeOf(error) })
        },
      ),
    )
  }

  #outcomeOf(error: RequestError | undefined): 'refused' | 'unknown' {
    if (error === undefined || error.code === 'CASKADE_UNCERTAIN') return 'unknown'
    if (error.code === 'CASKADE_BUCKET_NOT_EMPTY') this.counts.notEmpty++
    if (!refusals.test(error.code)) this.#violations.push(`unexpected error: ${error.code} ${error.message}`)
    return 'refused'
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(ms, resolve))
  }
}
