import { decodeStreamId, type StreamId, sequenceMax, streamIdText } from '@caskade/engine'
import { listpack } from './packed-lists.js'
import { RdbError, streamEntryFlag, type Word } from './rdb-format.js'
import type { RdbInput } from './rdb-input.js'
import type { ValueReader } from './value-reader.js'

const damaged = () => new RdbError('a stream is damaged')

/** The entries of one node. They differ from its first id and fields. */
function* entriesOf(value: ValueReader): Generator<[StreamId, Buffer[]], undefined> {
  const first = value.input.string(16)
  if (first.length !== 16) throw damaged()
  const base = decodeStreamId(first)
  const elements = value.unpacked(listpack)
  const next = () => {
    const { value: element } = elements.next()
    if (element === undefined) throw damaged()
    return element
  }
  const integer = (text = next().toString('latin1', 0, 30)) => {
    if (!/^-?\d{1,19}$/.test(text)) throw damaged()
    return BigInt(text)
  }
  const several = (count: bigint) => {
    const found: Buffer[] = []
    while (found.length < count) found.push(next())
    return found
  }
  const { value: living } = elements.next()
  if (living === undefined && value.problem !== undefined) return
  const count = integer(`${living}`) + integer()
  const names = several(integer())
  next()
  for (let i = 0; i < count; i++) {
    const flags = Number(integer())
    const id = (BigInt.asUintN(64, (base >> 64n) + integer()) << 64n) | BigInt.asUintN(64, base + integer())
    const fields =
      flags & streamEntryFlag.sameFields ? names.flatMap((name) => [name, next()]) : several(2n * integer())
    next()
    if (fields.length === 0) throw damaged()
    if ((flags & streamEntryFlag.deleted) === 0) yield [id, fields]
  }
  if (elements.next().done !== true) throw damaged()
}

/** `version`: 1 to 3. */
export function* streamCommands(value: ValueReader, version: number): Generator<Word[], undefined> {
  const { input, key } = value
  const readId = () => (input.number() << 64n) | input.number()
  let [highest, count] = [0n, 0]
  for (let nodes = input.length(); nodes > 0; nodes--)
    for (const [id, fields] of entriesOf(value)) {
      if (id <= highest) throw damaged()
      highest = id
      count++
      yield ['XADD', key, streamIdText(id), ...fields]
    }
  const [length, lastId] = [input.length(), readId()]
  const [, deletedId, added] = version === 1 ? [0n, 0n, length] : [readId(), readId(), input.length()]
  if ((length !== count && value.problem === undefined) || lastId < highest || added < length) throw damaged()
  if (count === 0) yield ['XADD', key, 'MAXLEN', '0', '0-1', '', '']
  yield [
    'XSETID',
    key,
    streamIdText(lastId),
    'ENTRIESADDED',
    `${added}`,
    'MAXDELETEDID',
    streamIdText(deletedId < lastId ? deletedId : lastId),
  ]
  for (let groups = input.length(); groups > 0; groups--) {
    const [group, deliveredId, read] = [value.string(), readId(), version === 1 ? sequenceMax : input.number()]
    yield [
      'XGROUP',
      'CREATE',
      key,
      group,
      streamIdText(deliveredId),
      'ENTRIESREAD',
      read > Number.MAX_SAFE_INTEGER ? '-1' : `${read}`,
    ]
    yield* pendingCommands(value, group, version)
  }
}

/** So many pending entries are read again to find one. */
const blockEntries = 64

const readPending = (input: RdbInput) => [decodeStreamId(input.bytes(16)), [input.time(), input.length()]] as const

/** The time and the count of deliveries for each pending entry of a group. They stay in the file, which has them in order. */
class Deliveries {
  readonly count: number
  readonly #input: RdbInput
  readonly #blocks: { firstId: StreamId; start: number; end: number }[] = []
  #lastRead = new Map<StreamId, readonly [time: number, count: number]>()

  constructor(input: RdbInput) {
    this.#input = input
    this.count = input.length()
    for (let i = 0, highest = -1n; i < this.count; i++) {
      const [start, [id]] = [input.offset, readPending(input)]
      if (id <= highest) throw damaged()
      highest = id
      if (i % blockEntries === 0) this.#blocks.push({ firstId: id, start, end: 0 })
      this.#blocks.at(-1)!.end = input.offset
    }
  }

  of(id: StreamId): readonly [time: number, count: number] {
    if (!this.#lastRead.has(id) && this.count > 0) {
      let [low, high] = [0, this.#blocks.length]
      while (high - low > 1) {
        const middle = (low + high) >> 1
        if (this.#blocks[middle]!.firstId <= id) low = middle
        else high = middle
      }
      const block = this.#input.again(this.#blocks[low]!.start, this.#blocks[low]!.end)
      this.#lastRead = new Map()
      while (block.offset < block.size) this.#lastRead.set(...readPending(block))
    }
    const found = this.#lastRead.get(id)
    if (found === undefined) throw damaged()
    return found
  }
}

/** The file tells first what is pending, and then which consumer has it. */
function* pendingCommands(value: ValueReader, group: Buffer, version: number): Generator<Word[], undefined> {
  const { input, key } = value
  const deliveries = new Deliveries(input)
  let claimed = 0
  for (let consumers = input.length(); consumers > 0; consumers--) {
    const consumer = value.string()
    input.bytes(version === 3 ? 16 : 8)
    yield ['XGROUP', 'CREATECONSUMER', key, group, consumer]
    for (let left = input.length(); left > 0; left--, claimed++) {
      const id = decodeStreamId(input.bytes(16))
      const [time, count] = deliveries.of(id)
      const options = ['TIME', `${time}`, 'RETRYCOUNT', `${count}`, 'FORCE', 'JUSTID', 'DELETED']
      yield ['XCLAIM', key, group, consumer, '0', streamIdText(id), ...options]
    }
  }
  if (claimed !== deliveries.count) throw damaged()
}
