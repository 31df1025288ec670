import { Buffer } from 'node:buffer'
import { copyBytes, slotCount, slotOfKey } from '@caskade/engine'
import { clockExpiryOf, restoreKey } from '@caskade/engine/internal'
import { RecordCursor } from './backup-record-format.js'
import { groupsOf } from './leader-groups.js'

/** Records encoded for the destination of a restore. */
export interface RestoreBatch {
  /** A list of records for a directory, or RESP commands for a server. */
  readonly bytes: Uint8Array
  /** For each leader, the byte range of each of its commands in `bytes`, with a hash slot for routing the command. */
  readonly commands: readonly (readonly { readonly slot: number; readonly start: number; readonly end: number }[])[]
}

/**
 * Target size of a command, which a node executes in a single event loop turn. Each record counts as at least
 * `recordBytesMin`.
 */
const commandBytes = 256 << 10
const recordBytesMin = 256
/**
 * Each multi-master value counts as at least this many bytes towards the size limit of a command (`commandBytes`). This
 * is more than for other records, so that a command holds fewer multi-master keys, each of which costs a quorum write.
 */
const siblingBytesMin = 512
/** Maximum number of bytes that RESP framing adds for each record and for each command header. */
const framingBytesMax = 40

const restoreKeyBytes = Buffer.from(restoreKey)

/**
 * Encodes a list of records as `CASKADE.LOAD` commands. Each command holds records of only a few partitions of one
 * leader, so that each partition receives many records in one replicated log entry. `leaders` holds the leader of each
 * partition. `offsetMs` is subtracted from the expiries, because the command takes them by the clock.
 */
export function loadCommands(list: Uint8Array, leaders: readonly number[], offsetMs = 0): RestoreBatch {
  const cursor = new RecordCursor(list)
  const startsByPartition = leaders.map((): number[] => [])
  let count = 0
  for (; cursor.next(); count++) {
    const slot = slotOfKey(list, cursor.keyStart, cursor.keyEnd)
    if (cursor.compareKey(restoreKeyBytes) !== 0)
      startsByPartition[Math.floor((slot * leaders.length) / slotCount)]!.push(cursor.start)
  }
  const writer = new CommandWriter(list, list.length + 2 * framingBytesMax * count, offsetMs)
  const commands = groupsOf(leaders).map(({ partitions }) => {
    const lists: number[][] = []
    let bytes = commandBytes
    let siblingKey: Uint8Array | undefined
    for (const partition of partitions)
      for (const start of startsByPartition[partition]!) {
        cursor.moveTo(start)
        // Keep a key's siblings in one command, because each command replaces all existing values of the key.
        const isSameKey = siblingKey !== undefined && cursor.compareKey(siblingKey) === 0
        siblingKey = cursor.kind === 'sibling' ? cursor.key : undefined
        const weight = Math.max(cursor.end - start, siblingKey ? siblingBytesMin : recordBytesMin)
        if (bytes + weight > commandBytes && !isSameKey) {
          lists.push([])
          bytes = 0
        }
        lists[lists.length - 1]!.push(start)
        bytes += weight
      }
    return lists.map((starts) => writer.add(starts))
  })
  return { bytes: writer.bytes, commands }
}

/** Encodes `CASKADE.LOAD` commands in RESP into one preallocated buffer. */
class CommandWriter {
  readonly #cursor: RecordCursor
  readonly #buffer: Buffer
  readonly #offsetMs: number
  #length = 0

  constructor(list: Uint8Array, bytesMax: number, offsetMs: number) {
    this.#offsetMs = offsetMs
    this.#cursor = new RecordCursor(list)
    this.#buffer = Buffer.allocUnsafe(bytesMax)
  }

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  /** Appends a command that holds the records at these offsets in the list. */
  add(starts: readonly number[]): RestoreBatch['commands'][number][number] {
    const [cursor, start] = [this.#cursor, this.#length]
    this.#line(`*${1 + 4 * starts.length}`)
    this.#text('CASKADE.LOAD')
    for (const at of starts) {
      cursor.moveTo(at)
      this.#slice(cursor.keyStart, cursor.keyEnd)
      this.#slice(cursor.keyEnd, cursor.end)
      this.#text(String(cursor.tag))
      this.#text(String(clockExpiryOf(this.#offsetMs, cursor.expiresAt)))
    }
    return { slot: slotOfKey(cursor.bytes, cursor.keyStart, cursor.keyEnd), start, end: this.#length }
  }

  #slice(start: number, end: number): void {
    this.#bulkLength(end - start)
    this.#length = copyBytes(this.#cursor.bytes, start, end, this.#buffer, this.#length)
    this.#line('')
  }

  #text(text: string): void {
    this.#bulkLength(text.length)
    this.#line(text)
  }

  #bulkLength(length: number): void {
    this.#buffer[this.#length++] = 0x24
    this.#line(String(length))
  }

  #line(text: string): void {
    const buffer = this.#buffer
    let at = this.#length
    for (let i = 0; i < text.length; i++) buffer[at++] = text.charCodeAt(i)
    buffer[at] = 0x0d
    buffer[at + 1] = 0x0a
    this.#length = at + 2
  }
}
