import { intset, listpack, type Unpack, ziplist, zipmap } from './packed-lists.js'
import { RdbError, valueType, type Word } from './rdb-format.js'
import type { RdbInput } from './rdb-input.js'
import { streamCommands } from './stream-reader.js'

/** Of one command. */
const membersMax = 1000
const commandBytesMax = 1 << 20
/** A packed list may be so much longer than a value. */
const packedBytesMax = 64 << 20

export type TypeName = 'string' | 'list' | 'set' | 'zset' | 'hash' | 'stream' | 'module'

/** The command that adds members, and how many elements each has. */
const adding = { list: ['RPUSH', 1], set: ['SADD', 1], zset: ['ZADD', 2], hash: ['HSET', 2] } as const

/** The types that are one string. */
const packedTypes: Record<number, [keyof typeof adding, Unpack]> = {
  [valueType.hashZipmap]: ['hash', zipmap],
  [valueType.listZiplist]: ['list', ziplist],
  [valueType.intset]: ['set', intset],
  [valueType.zsetZiplist]: ['zset', ziplist],
  [valueType.hashZiplist]: ['hash', ziplist],
  [valueType.hashListpack]: ['hash', listpack],
  [valueType.zsetListpack]: ['zset', listpack],
  [valueType.setListpack]: ['set', listpack],
}
/** The types that begin with a count. */
const countedTypes: Record<number, keyof typeof adding> = {
  [valueType.list]: 'list',
  [valueType.set]: 'set',
  [valueType.zsetOfTexts]: 'zset',
  [valueType.hash]: 'hash',
  [valueType.zset]: 'zset',
  [valueType.listOfZiplists]: 'list',
  [valueType.listOfListpacks]: 'list',
}
const streamTypes: readonly number[] = [valueType.stream1, valueType.stream2, valueType.stream3]
const scoreText = (score: number) => Buffer.from(Object.is(score, -0) ? '-0' : `${score}`.replace('Infinity', 'inf'))

/** Turns one value into the commands that write it. */
export class ValueReader {
  readonly input: RdbInput
  readonly key: Buffer
  /** Why the value cannot be kept. No command comes after it is set, but the value is read to its end. */
  problem: string | undefined
  readonly #type: number
  readonly #valueBytesMax: number
  readonly #isOfValkey: boolean

  constructor(input: RdbInput, type: number, key: Buffer, valueBytesMax: number, isOfValkey: boolean) {
    this.input = input
    this.key = key
    this.#type = type
    this.#valueBytesMax = valueBytesMax
    this.#isOfValkey = isOfValkey
  }

  /** @throws RdbError if it is unknown */
  get typeName(): TypeName {
    const type = this.#type
    if (type === valueType.string) return 'string'
    if (type === valueType.module) return 'module'
    if (streamTypes.includes(type)) return 'stream'
    if (type === 22 || (type > 22 && type <= 25 && !this.#isOfValkey)) return 'hash'
    const name = packedTypes[type]?.[0] ?? countedTypes[type]
    if (name === undefined) throw new RdbError(`its type ${type} is unknown`)
    return name
  }

  /** The key must have no record before the first one. */
  *commands(): Generator<Word[], undefined> {
    for (const command of this.#allCommands()) if (this.problem === undefined) yield command
  }

  #allCommands(): Iterable<Word[]> {
    const { typeName } = this
    if (typeName === 'string') return [['SET', this.key, this.string()]]
    if (typeName === 'stream') return streamCommands(this, streamTypes.indexOf(this.#type) + 1)
    if (typeName !== 'module' && this.#type <= valueType.stream3) return this.#added(typeName)
    this.problem ??= typeName === 'module' ? 'it is a value of a module' : 'its fields expire'
    if (typeName === 'module') skipModuleData(this.input)
    else this.#skipExpiringFields()
    return []
  }

  string(bytesMax = this.#valueBytesMax): Buffer {
    const { input } = this
    input.skippedBytes = 0
    const bytes = input.string(bytesMax)
    if (input.skippedBytes > 0) this.#tooLong(input.skippedBytes)
    return bytes
  }

  #tooLong(bytes: number): void {
    this.problem ??= `it has a string of ${bytes} bytes, and the limit is ${this.#valueBytesMax} (value-bytes-max)`
  }

  /** The elements of the next string. */
  *unpacked(unpack: Unpack): Generator<Buffer, undefined> {
    const bytes = this.string(this.#valueBytesMax + packedBytesMax)
    if (this.input.skippedBytes > 0) return
    for (const element of unpack(bytes)) {
      if (element.length > this.#valueBytesMax) this.#tooLong(element.length)
      yield element
    }
  }

  *#elements(): Generator<Buffer, undefined> {
    const { input } = this
    const type = this.#type
    const packed = packedTypes[type]
    if (packed !== undefined) return yield* this.unpacked(packed[1])
    for (let left = input.length(); left > 0; left--) {
      if (type === valueType.listOfZiplists) yield* this.unpacked(ziplist)
      else if (type === valueType.listOfListpacks && this.#isNodePacked()) yield* this.unpacked(listpack)
      else yield this.string()
      if (type === valueType.hash) yield this.string()
      else if (type === valueType.zset) yield scoreText(input.bytes(8).readDoubleLE())
      else if (type === valueType.zsetOfTexts) yield this.#oldScore()
    }
  }

  #isNodePacked(): boolean {
    const container = this.input.length()
    if (container !== 1 && container !== 2) throw new RdbError('a part of a list is damaged')
    return container === 2
  }

  #oldScore(): Buffer {
    const length = this.input.byte()
    return length < 253 ? this.input.bytes(length) : Buffer.from(['nan', 'inf', '-inf'][length - 253]!)
  }

  *#added(type: keyof typeof adding): Generator<Word[], undefined> {
    const [name, width] = adding[type]
    let words: Buffer[] = []
    let bytes = 0
    for (const element of this.#elements()) {
      bytes += element.length
      if (words.push(element) % width !== 0) continue
      // The file has the member before its score.
      if (type === 'zset') words.push(checkedScore(words.pop()!), words.pop()!)
      if (words.length < width * membersMax && bytes < commandBytesMax) continue
      yield [name, this.key, ...words]
      words = []
      bytes = 0
    }
    if (words.length % width !== 0) throw new RdbError('a member lacks its value')
    if (words.length > 0) yield [name, this.key, ...words]
  }

  /** Redis 7.4 has the types 22 to 25 for such hashes, and Valkey has 22. */
  #skipExpiringFields(): void {
    const { input } = this
    if (this.#type >= 24) input.time()
    if (this.#type % 2 === 1) input.string(0)
    else
      for (let left = input.length(); left > 0; left--) {
        if (!this.#isOfValkey) input.number()
        input.string(0)
        input.string(0)
        if (this.#isOfValkey) input.time()
      }
  }
}

function checkedScore(score: Buffer): Buffer {
  if (!/^[+-]?(?:inf|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)$/i.test(score.toString('latin1', 0, 400)))
    throw new RdbError('a score is no number')
  return score
}

/** The id of the module, then its parts, each with a kind. */
export function skipModuleData(input: RdbInput): void {
  input.number()
  for (let kind = input.length(); kind !== 0; kind = input.length()) {
    if (kind <= 2) input.number()
    else if (kind <= 4) input.bytes(kind === 3 ? 4 : 8)
    else if (kind === 5) input.string(0)
    else throw new RdbError('the data of a module is damaged')
  }
}
