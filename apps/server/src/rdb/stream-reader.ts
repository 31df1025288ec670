import { decodeStreamId, type StreamId, sequenceMax, streamIdText } from '@caskade/engine'
import { listpack } from './packed-lists.js'
import { type Argument, counterMax, counterText, keyWarning, RdbError, streamEntryFlag } from './rdb-format.js'
import type { RdbInput } from './rdb-input.js'
import type { ValueReader } from './value-reader.js'

const damage = 'a stream is damaged'
const damaged = () => new RdbError(damage)

/**
 * Yields the undeleted entries of one stream node (a listpack of consecutive entries). Ids are stored as deltas from
 * `first`, and entries may reuse the field names in the node's header.
 */
function* entriesOf(first: Buffer, elements: Iterator<Buffer, undefined>): Generator<[StreamId, Buffer[]], undefined> {
  if (first.length !== 16) throw damaged()
  const base = decodeStreamId(first)
  const next = () => {
    const { value: element } = elements.next()
    if (element === undefined) throw damaged()
    return element
  }
  const integer = () => {
    const text = next().toString('latin1', 0, 30)
    if (!/^-?\d{1,19}$/.test(text)) throw damaged()
    return BigInt(text)
  }
  const nextMany = (count: bigint) => {
    const found: Buffer[] = []
    while (found.length < count) found.push(next())
    return found
  }
  const count = integer() + integer()
  const names = nextMany(integer())
  next()
  for (let i = 0; i < count; i++) {
    const flags = Number(integer())
    const id = (BigInt.asUintN(64, (base >> 64n) + integer()) << 64n) | BigInt.asUintN(64, base + integer())
    const fields =
      flags & streamEntryFlag.sameFields ? names.flatMap((name) => [name, next()]) : nextMany(2n * integer())
    next()
    if (fields.length === 0) throw damaged()
    if ((flags & streamEntryFlag.deleted) === 0) yield [id, fields]
  }
  if (elements.next().done !== true) throw damaged()
}

/**
 * Yields the commands that recreate a stream with its consumer groups. `version` is the stream encoding's version, from
 * 1 to 5.
 */
export function* streamCommands(value: ValueReader, version: number): Generator<Argument[], undefined> {
  const { input, key } = value
  const readId = () => (input.number() << 64n) | input.number()
  let [highest, count] = [0n, 0]
  for (let nodes = input.length(); nodes > 0; nodes--)
    for (const [id, fields] of value.untilDamage(entriesOf(input.string(16), value.unpacked(listpack)))) {
      if (id <= highest) value.markDamaged(damage)
      highest = id
      count++
      yield ['XADD', key, streamIdText(id), ...fields]
    }
  const [length, lastId] = [input.length(), readId()]
  const [, deletedId, added] = version === 1 ? [0n, 0n, length] : [readId(), readId(), input.length()]
  if (lastId < highest) value.markDamaged(damage)
  if (length !== count) value.warnings.push(`the stream's stored length is ${length}, but it has ${count} entries`)
  if (added > counterMax)
    value.warnings.push(`the stream's counter entries-added is too large, and is lowered to ${counterMax}`)
  if (count === 0) yield ['XADD', key, 'MAXLEN', '0', '0-1', '', '']
  yield [
    'XSETID',
    key,
    streamIdText(lastId),
    'ENTRIESADDED',
    counterText(Math.max(added, count)),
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
  if (version >= 4 && skipProducers(input) > 0) value.warnings.push(keyWarning.producers)
}

/**
 * Skips a stream's XADD IDMP state, and returns the number of producers. The state consists of two settings, each
 * producer with its idempotency ids and their entry ids, and two counters.
 */
function skipProducers(input: RdbInput): number {
  const skipPair = () => [input.number(), input.number()]
  skipPair()
  const count = input.length()
  for (let producers = count; producers > 0; producers--) {
    input.string(0)
    for (let ids = input.length(); ids > 0; ids--) {
      input.string(0)
      skipPair()
    }
  }
  skipPair()
  return count
}

/**
 * Number of a consumer group's pending entries per block of `PendingIndex`. A lookup rereads one block from the file.
 */
const blockEntries = 64

const readPending = (input: RdbInput) => [decodeStreamId(input.bytes(16)), [input.time(), input.length()]] as const

/**
 * Looks up the delivery time and count of a consumer group's pending entries. They are sorted by id in the file, so
 * only a sparse index is kept in memory, and blocks are reread on demand.
 */
class PendingIndex {
  readonly count: number
  readonly #input: RdbInput
  readonly #blocks: { firstId: StreamId; start: number; end: number }[] = []
  #lastRead = new Map<StreamId, readonly [time: number, count: number]>()

  constructor(value: ValueReader) {
    const { input } = value
    this.#input = input
    this.count = input.length()
    for (let i = 0, highest = -1n; i < this.count; i++) {
      const [start, [id]] = [input.offset, readPending(input)]
      if (id <= highest) value.markDamaged(damage)
      highest = id
      if (i % blockEntries === 0) this.#blocks.push({ firstId: id, start, end: 0 })
      this.#blocks.at(-1)!.end = input.offset
    }
  }

  get(id: StreamId): readonly [time: number, count: number] | undefined {
    if (!this.#lastRead.has(id) && this.count > 0) {
      let [low, high] = [0, this.#blocks.length]
      while (high - low > 1) {
        const middle = (low + high) >> 1
        if (this.#blocks[middle]!.firstId <= id) low = middle
        else high = middle
      }
      const block = this.#input.reread(this.#blocks[low]!.start, this.#blocks[low]!.end)
      this.#lastRead = new Map()
      while (block.offset < block.size) this.#lastRead.set(...readPending(block))
    }
    return this.#lastRead.get(id)
  }
}

/**
 * Yields the commands that recreate a group's consumers and pending entries. The file lists all pending entries first,
 * and then each consumer with the ids that it owns.
 */
function* pendingCommands(value: ValueReader, group: Buffer, version: number): Generator<Argument[], undefined> {
  const { input, key } = value
  const deliveries = new PendingIndex(value)
  let claimed = 0
  function* claims(consumer: Argument, count: number): Generator<Argument[], undefined> {
    for (let left = count; left > 0; left--, claimed++) {
      const id = decodeStreamId(input.bytes(16))
      const found = deliveries.get(id)
      if (found === undefined) value.markDamaged(damage)
      else {
        const options = ['TIME', `${found[0]}`, 'RETRYCOUNT', counterText(found[1]), 'FORCE', 'JUSTID', 'DELETED']
        yield ['XCLAIM', key, group, consumer, '0', streamIdText(id), ...options]
      }
    }
  }
  for (let consumers = input.length(); consumers > 0; consumers--) {
    const consumer = value.string()
    input.skip(version >= 3 ? 16 : 8)
    yield ['XGROUP', 'CREATECONSUMER', key, group, consumer]
    yield* claims(consumer, input.length())
  }
  const released = version >= 5 ? input.length() : 0
  if (released > 0) value.warnings.push(keyWarning.released)
  yield* claims('', released)
  if (claimed !== deliveries.count) value.markDamaged(damage)
}
