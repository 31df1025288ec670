import { intset, listpack, type Unpack, ziplist, zipmap } from './packed-lists.js'
import { type Argument, keyWarning, RdbError, UnknownTypeError, valueType } from './rdb-format.js'
import type { RdbInput } from './rdb-input.js'
import { streamCommands } from './stream-reader.js'
import { skipArray, skipModuleData } from './unsupported-values.js'

/** Maximum number of members in one generated command. */
const membersMax = 1000
const commandBytesMax = 1 << 20
/**
 * Number of bytes by which a packed collection, such as a listpack or ziplist, may exceed the size limit for one value.
 */
const packedBytesMax = 64 << 20

export type TypeName = 'string' | 'list' | 'set' | 'zset' | 'hash' | 'stream' | 'module' | 'array'

/** For each collection type, the command that adds members and the number of arguments per member. */
const addCommands = { list: ['RPUSH', 1], set: ['SADD', 1], zset: ['ZADD', 2], hash: ['HSET', 2] } as const

/** The value types that are stored as one packed string, with their decoders. */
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
/** The value types that are stored as a count followed by that many items. */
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

/**
 * Converts one RDB value into the Redis commands that recreate it. `readRdb` and `parseDumpPayload` create the readers,
 * for imports and RESTORE.
 *
 * The value is read from `input` lazily, as `commands` is iterated, so `problem`, `damage` and `warnings` are final
 * only afterwards. A value with a problem is still read to its end, so that the next key can be located.
 */
export class ValueReader {
  readonly input: RdbInput
  readonly key: Buffer
  /** The reason why the value cannot be imported, if any. Once it is set, no more commands are yielded. */
  problem: string | undefined
  /** Set to the same text as `problem` if the value is corrupt, rather than merely unsupported or too large. */
  damage: string | undefined
  /** The ways in which the recreated value differs from the original. */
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

  /** The value's Redis type. Throws `UnknownTypeError` if the type byte is unknown. */
  get typeName(): TypeName {
    const type = this.#type
    const isKnown = !this.#isValkey || type <= valueType.hashTtlPreGa
    const name = isKnown ? nameOf(type) : undefined
    if (name === undefined) throw new UnknownTypeError(`the value has the unknown RDB type ${type}`)
    return name
  }

  /** Yields the commands that recreate the value. The key must not exist before the first one runs. */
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

  /** Records corruption that does not prevent finding the end of the value. An earlier problem takes precedence. */
  markDamaged(reason: string): void {
    if (this.problem === undefined) this.problem = this.damage = reason
  }

  /**
   * Yields `items` until the iterator throws an `RdbError`, which marks this value as corrupt. The iterator must not
   * read from `input`, so that the rest of the file stays readable after an error.
   */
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

  /** Reads the next RDB string immediately, and returns a generator of the elements that `unpack` decodes from it. */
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
      // Swap the pair, because the file has the member before its score, and ZADD takes the score first.
      if (type === 'zset') args.push(this.#checkedScore(args.pop()!), args.pop()!)
      if (args.length < width * membersMax && bytes < commandBytesMax) continue
      yield [name, this.key, ...args]
      args = []
      bytes = 0
    }
    if (args.length % width !== 0) this.markDamaged('a member has no value')
    if (args.length > 0) yield [name, this.key, ...args]
  }

  /**
   * Yields the fields and values of a hash that is encoded with per-field expiry, and sets `problem` if any field does
   * expire. Redis keeps this encoding even after the hash's last expiry is removed.
   */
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
      this.markDamaged('a score is not a number')
    return score
  }
}
