import { databasePrefixes, valueTag } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { latin1 } from '../support/stored-records.js'
import { applied, collectionTypes, hourMs, type Model, type Write } from './model.js'

interface RouteInfo {
  readonly types: readonly Write['type'][]
  readonly tags: readonly number[]
  /** It takes several writes, and can be refused or undone after some of them. */
  readonly isAtomic?: boolean
  /** It has databases, several writes of one key, and puts that keep the expiry. */
  readonly isRedis?: boolean
}

const { raw, text, json, binary } = valueTag
const plain: RouteInfo = { types: ['put', 'put', 'put', 'delete'], tags: [raw, text, json, json, binary] }
const redis: RouteInfo = {
  types: ['put', 'put', 'delete', 'expire', 'rename', 'copy', 'add', 'add', 'add', 'remove', 'fail'],
  tags: [raw],
  isRedis: true,
}

/** The ways by which writes come. */
const routes = {
  single: plain,
  batch: { ...plain, isAtomic: true },
  atomic: { ...plain, types: [...plain.types, 'deleteRange', 'fail'], isAtomic: true },
  range: { types: ['deleteRange'], tags: [] },
  http: { ...plain, tags: [text, json, binary], isAtomic: true },
  command: redis,
  multi: { ...redis, isAtomic: true },
  script: { ...redis, isAtomic: true },
} as const satisfies Record<string, RouteInfo>

export type Route = keyof typeof routes

export interface Operation {
  readonly route: Route
  readonly database: number
  readonly writes: readonly Write[]
  /** Its last step fails, so that none of its writes may stay. */
  readonly isUndone: boolean
}

export const writerNumbers: readonly number[] = [1, 2, 3]
export const indexedPrefix = 'record:'
/** In each value that must never be seen. */
export const undoneMark = 'undone'
export const memberPattern: RegExp = /member-[\w-]+/g
const keysPerWriter = 12

/** An operation writes both or none, with its serial number. They lie in different partitions. */
export const twinsOf = (writer: number): [string, string] => [`twin:${writer}:{a}`, `twin:${writer}:{b}`]
export const writerOf = (key: string): number => Number(/(?:record|twin):(\d):/.exec(key)?.[1])
export const databasePrefix = (database: number): string => latin1(databasePrefixes[database]!)

/** Makes the operations of one writer. It has keys of its own in database 0, and the database with its number. */
export class OperationMaker {
  readonly #writer: number
  readonly #random: SeededRandom
  #serial = 0

  constructor(writer: number, random: SeededRandom) {
    this.#writer = writer
    this.#random = random
  }

  next(offered: readonly Route[], model: Model): Operation {
    const random = this.#random
    const route = random.pick(offered)
    const usual: RouteInfo = routes[route]
    // One collection lives long, and no transaction over partitions goes round its cached pages.
    const isCached = usual.isRedis === true && random.chance(0.3)
    const routeInfo: RouteInfo = isCached
      ? { ...usual, types: ['add', 'add', 'add', 'remove', 'remove', 'expire'] }
      : usual
    const database = !isCached && (routeInfo.isRedis || route === 'range') && random.chance(0.25) ? this.#writer : 0
    const isUndone = routeInfo.isAtomic === true && random.chance(0.25)
    const mark = isUndone ? undoneMark : 'done'
    // Keys with one tag need no transaction over partitions.
    const isSpanning = !isCached && random.chance(0.7)
    const keys = Array.from({ length: keysPerWriter }, (_, i) => this.#key(database, i))
    const chosen = isCached
      ? [this.#key(0, keysPerWriter)]
      : random.shuffled(isSpanning ? keys : keys.filter((key) => key.endsWith('}')))
    const writes: Write[] = []
    for (const count = routeInfo.isAtomic ? random.between(1, 5) : 1; writes.length < count;) {
      const key = routeInfo.isRedis ? random.pick(chosen) : chosen[writes.length]!
      const write = this.#write(routeInfo, key, random.pick(chosen), mark, model)
      if (write === undefined) continue
      const isFlush = write.type === 'deleteRange' && database !== 0
      writes.push(isFlush ? { ...write, key: keys[0]!, lt: `${keys.at(-1)}~` } : write)
      model = applied(model, write)
    }
    if (routeInfo.isAtomic && isSpanning && database === 0) {
      const [first, last] = twinsOf(this.#writer)
      const put = { type: 'put', value: `${++this.#serial} ${mark}`, tag: routeInfo.tags[0]!, expiresAt: 0 } as const
      writes.unshift({ ...put, key: first })
      writes.push({ ...put, key: last })
    }
    return { route, database, writes, isUndone }
  }

  #key(database: number, number: number): string {
    const tag = number % 3 === 0 ? `{${this.#writer}}` : ''
    return `${databasePrefix(database)}${indexedPrefix}${this.#writer}:${number.toString(36)}${tag}`
  }

  /** `undefined`: the type that was drawn does not fit the record. */
  #write(routeInfo: RouteInfo, key: string, other: string, mark: string, model: Model): Write | undefined {
    const random = this.#random
    const type = random.pick(routeInfo.types)
    const old = model.get(key)
    const collection = collectionTypes.find((each) => valueTag[each] === old?.tag)
    switch (type) {
      case 'put': {
        const expiresAt = routeInfo.isRedis && random.chance(0.3) ? 'keep' : this.#expiry()
        return { type, key, value: this.#value(mark), tag: random.pick(routeInfo.tags), expiresAt }
      }
      case 'delete':
      case 'fail':
        return { type, key }
      case 'deleteRange':
        return key < other ? { type, key, lt: other } : { type, key: other, lt: `${key}~` }
      case 'expire':
        return old && { type, key, expiresAt: this.#expiry() }
      case 'rename':
      case 'copy':
        return old && key !== other ? { type, key, to: other } : undefined
      case 'add':
        if (old !== undefined && collection === undefined) return undefined
        return { type, key, collection: collection ?? random.pick(collectionTypes), members: this.#members(mark) }
      case 'remove':
        if (collection === undefined || old!.content.length === 0) return undefined
        return { type, key, collection, members: old!.content.slice(0, random.pick([1, 2, 30])) }
    }
  }

  #expiry(): number {
    const hours = this.#random.pick([0, 0, 1, 1, 2, 1000])
    return hours && (Math.floor(Date.now() / hourMs) + hours) * hourMs
  }

  /** A commit with a long one takes several records of the history. */
  #value(mark: string): string {
    const random = this.#random
    const tags = ['x', 'y', 'z'].filter(() => random.chance(0.4))
    const filling = '.'.repeat(random.chance(0.02) ? 270_000 : random.below(200))
    return JSON.stringify({ [mark]: ++this.#serial, group: random.below(3), tags, filling })
  }

  /** Many of them take several pages. */
  #members(mark: string): string[] {
    const member = () => `member-${String(++this.#serial).padStart(8, '0')}-${mark}`.padEnd(300, '_')
    return Array.from({ length: this.#random.pick([1, 3, 40]) }, member)
  }
}
