import { intset, listpack, type Unpack, ziplist, zipmap } from './packed-lists.js'
import { type Argument, keyWarning, RdbError, UnknownTypeError, valueType } from './rdb-format.js'
import type { RdbInput } from './rdb-input.js'
import { streamCommands } from './stream-reader.js'
import { skipArray, skipModuleData } from './unsupported-values.js'

/** Of one command. */
const membersMax = 1000
const commandBytesMax = 1 << 20
/** A packed list may be so much longer than a value. */
const packedBytesMax = 64 << 20

export type TypeName = 'string' | 'list' | 'set' | 'zset' | 'hash' | 'stream' | 'module' | 'array'

/** The command that adds members, and how many elements each has. */
const addCommands = { list: ['RPUSH', 1], set: ['SADD', 1], zset: ['ZADD', 2], hash: ['HSET', 2] } as const

/** The types that are one string. */
const packedTypes: Record<number, [keyof typeof addCommands, Unpack]> = {
  [valueType.hashZipmap]: ['hash', zipmap],
  [valueType.listZiplist]: ['list', ziplist],
  [valueType.intset]: ['set', intset],
  [valueType.zsetZiplist]: ['zset', ziplist],
  [valueType.hashZiplist]: ['hash', ziplist],
  [valueType.hashListpack]: ['hash', listpack],
  [valueType.zsetListpack]: ['zset', listpack],
  [valueType.setListpack]: ['set', listpack],
  [valueType.hashTtlListpackPreGa]: ['hash', listpack],
  [valueType.hashTtlListpack]: ['hash', listpack],
}
/** The types that begin with a count. */
const countedTypes: Record<number, keyof typeof addCommands> = {
  [valueType.list]: 'list',
  [valueType.set]: 'set',
  [valueType.zsetTextScores]: 'zset',
  [valueType.hash]: 'hash',
  [valueType.zset]: 'zset',
  [valueType.quicklist]: 'list',
  [valueType.quicklist2]: 'list',
  [valueType.hashTtlPreGa]: 'hash',
  [valueType.hashTtl]: 'hash',
}
const streamTypes: readonly number[] = [
  valueType.stream1,
  valueType.stream2,
  valueType.stream3,
  valueType.stream4,
  valueType.stream5,
]
const scoreText = (score: number) => Buffer.from(Object.is(score, -0) ? '-0' : `${score}`.replace('Infinity', 'inf'))

function nameOf(type: number): TypeName | undefined {
  if (type === valueType.string) return 'string'
  if (type === valueType.module) return 'module'
  if (type === valueType.array) return 'array'
  return streamTypes.includes(type) ? 'stream' : (packedTypes[type]?.[0] ?? countedTypes[type])
}

/** Turns one value into the commands that write it. */
export class ValueReader {
  readonly input: RdbInput
  readonly key: Buffer
  /** Why the value cannot be kept. No command comes after it is set, but the value is read to its end. */
  problem: string | undefined
  /** A problem that no sound value has. */
  damage: string | undefined
  /** In what the value that is written differs from the one that was read. */
  readonly warnings: string[] = []
  readonly #type: number
  readonly #valueBytesMax: number
  readonly #isValkey: boolean

  constructor(input: RdbInput, type: number, key: Buffer, valueBytesMax: number, isValkey: boolean) {
    this.input = input
    this.key = key
    this.#type = type
    this.#valueBytesMax = valueBytesMax
    this.#isValkey = isValkey
  }

  /** @throws UnknownType */
  get typeName(): TypeName {
    const type = this.#type
    const isKnown = !this.#isValkey || type <= valueType.hashTtlPreGa
    const name = isKnown ? nameOf(type) : undefined
    if (name === undefined) throw new UnknownTypeError(`its type ${type} is unknown`)
    return name
  }

  /** The key must have no record before the first one. */
  *commands(): Generator<Argument[], undefined> {
    for (const command of this.#allCommands()) if (this.problem === undefined) yield command
  }

  #allCommands(): Iterable<Argument[]> {
    const { typeName } = this
    if (typeName === 'string') return [['SET', this.key, this.string()]]
    if (typeName === 'stream') return streamCommands(this, streamTypes.indexOf(this.#type) + 1)
    if (typeName !== 'module' && typeName !== 'array') return this.#batchedAdds(typeName)
    if (typeName === 'array') skipArray(this.input)
    const what = typeName === 'array' ? 'an array' : `a value of a module (${skipModuleData(this.input)})`
    this.problem ??= `it is ${what}`
    return []
  }

  /** For damage after which the end of the value can still be found. */
  markDamaged(reason: string): void {
    if (this.problem === undefined) this.problem = this.damage = reason
  }

  /** `items` must not read the input. So their damage ends only them, and not the file. */
  *untilDamage<Item>(items: Iterable<Item>): Generator<Item, undefined> {
    try {
      yield* items
    } catch (error) {
      if (!(error instanceof RdbError)) throw error
      this.markDamaged(error.message)
    }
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

  /** Reads the next string at once, and gives its elements. */
  unpacked(unpack: Unpack): Generator<Buffer, undefined> {
    const bytes = this.string(this.#valueBytesMax + packedBytesMax)
    return this.untilDamage(this.input.skippedBytes > 0 ? [] : this.#elementsIn(bytes, unpack))
  }

  *#elementsIn(bytes: Buffer, unpack: Unpack): Generator<Buffer, undefined> {
    for (const element of unpack(bytes)) {
      if (element.length > this.#valueBytesMax) this.#tooLong(element.length)
      yield element
    }
  }

  *#elements(): Generator<Buffer, undefined> {
    const { input } = this
    const type = this.#type
    if (type >= valueType.hashTtlPreGa) return yield* this.#fieldsWithTtl()
    const packed = packedTypes[type]
    if (packed !== undefined) return yield* this.unpacked(packed[1])
    for (let left = input.length(); left > 0; left--) {
      if (type === valueType.quicklist) yield* this.unpacked(ziplist)
      else if (type === valueType.quicklist2 && this.#isNodePacked()) yield* this.unpacked(listpack)
      else yield this.string()
      if (type === valueType.hash) yield this.string()
      else if (type === valueType.zset) yield scoreText(input.bytes(8).readDoubleLE())
      else if (type === valueType.zsetTextScores) yield this.#oldScore()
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

  *#batchedAdds(type: keyof typeof addCommands): Generator<Argument[], undefined> {
    const [name, width] = addCommands[type]
    let args: Buffer[] = []
    let bytes = 0
    for (const element of this.#elements()) {
      bytes += element.length
      if (args.push(element) % width !== 0) continue
      // The file has the member before its score.
      if (type === 'zset') args.push(this.#checkedScore(args.pop()!), args.pop()!)
      if (args.length < width * membersMax && bytes < commandBytesMax) continue
      yield [name, this.key, ...args]
      args = []
      bytes = 0
    }
    if (args.length % width !== 0) this.markDamaged('a member lacks its value')
    if (args.length > 0) yield [name, this.key, ...args]
  }

  /** Of a hash in which each field can have a time of expiry. It stays in this form when none has one any more. */
  *#fieldsWithTtl(): Generator<Buffer, undefined> {
    const { input } = this
    if (this.#type >= valueType.hashTtl) input.time()
    if (this.#type in packedTypes) {
      let count = 0
      for (const element of this.unpacked(listpack))
        if (++count % 3 !== 0) yield element
        else if (`${element}` !== '0') this.problem ??= keyWarning.expiringFields
      return
    }
    for (let left = input.length(); left > 0; left--) {
      if (!this.#isValkey && input.length() !== 0) this.problem ??= keyWarning.expiringFields
      yield* [this.string(), this.string()]
      if (this.#isValkey && input.time() !== -1) this.problem ??= keyWarning.expiringFields
    }
  }

  #checkedScore(score: Buffer): Buffer {
    if (!/^[+-]?(?:inf|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)$/i.test(score.toString('latin1', 0, 400)))
      this.markDamaged('a score is no number')
    return score
  }
}
