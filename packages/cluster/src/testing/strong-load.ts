import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openRecordLog, openStore } from '@caskade/engine'
import { openStrongDisk } from '../runtime/open-strong-disk.js'
import { defaultStrongConfig } from '../strong/journal/strong-deps.js'
import { readStrong, writeStrong } from '../strong/journal/strong-format.js'
import type { StrongMessage } from '../strong/journal/strong-message.js'
import { StrongNode } from '../strong/journal/strong-node.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ByteWriter } from '../wire/byte-writer.js'

interface Replica {
  readonly node: StrongNode
  readonly inbox: { from: number; bytes: Uint8Array }[]
}

const partitions = 64
/** Number of operations per simulated event loop turn. */
const batch = 64
const keys = 100_000
const keyLength = 16
const value = Buffer.alloc(100, 7)

/**
 * A benchmark fixture for strong partitions: three nodes in one process, with on-disk journals and stores. Each node
 * replicates all partitions, member 1 leads, and messages are passed in memory.
 */
export class StrongLoad {
  readonly #replicas: Replica[] = []
  readonly #directory: string
  readonly #writer = new ByteWriter(1 << 16)
  readonly #reader = new ByteReader()
  /** All keys, concatenated. */
  readonly #keys = Buffer.from(Array.from({ length: keys }, (_, i) => `user${String(i).padStart(12, '0')}`).join(''))
  /** The keys of the current batch, concatenated as in a socket buffer. */
  readonly #received = Buffer.alloc(batch * keyLength)
  /** The partition number of each key in the current batch of benchmark operations. */
  readonly #partitions = new Uint8Array(batch)
  /** Position in `#keys`, counted in keys, of the key that the latest simulated command uses. */
  #at = 0
  #answers = 0
  #operations = 0

  static async start(): Promise<StrongLoad> {
    const load = new StrongLoad(mkdtempSync(join(tmpdir(), 'strong-load-')))
    for (const member of [1, 2, 3]) await load.#open(member)
    load.#adopt(false)
    while (load.#leads < partitions) {
      load.#turn()
      // Yield to the event loop, so that the journals' fsyncs can complete.
      await new Promise((resolve) => setImmediate(resolve))
    }
    load.#adopt(true)
    for (let i = 0; i < (2 * keys) / batch; i++) load.#puts()
    return load
  }

  private constructor(directory: string) {
    this.#directory = directory
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  }

  #adopt(settled: boolean): void {
    const partitionConfigs = [{ term: 1, leader: 1, owners: [1, 2, 3], settled }]
    for (const { node } of this.#replicas)
      for (let partition = 0; partition < partitions; partition++)
        node.adopt(partition, partitionConfigs, [], this.#now)
  }

  get #leads(): number {
    const { node } = this.#replicas[0]!
    return Array.from({ length: partitions }, (_, partition) => node.status(partition)).filter((each) => each?.leads)
      .length
  }

  /** The nodes' virtual time, which advances by one millisecond per simulated event loop turn. */
  #nowMs = 1_800_000_000_000

  get #now() {
    return { monotonicMs: this.#nowMs, wallMs: this.#nowMs }
  }

  async #open(member: number): Promise<void> {
    const failed = (error: unknown) => {
      throw error
    }
    const directory = join(this.#directory, `${member}`)
    const { storage, store } = await openStrongDisk(
      {
        openLog: (damage) => openRecordLog(join(directory, 'journal'), damage),
        openRecords: (limits) => openStore(join(directory, 'records'), limits),
      },
      { partitions, onSynced: () => {}, onDamage: () => {}, onSyncFailed: failed },
    )
    const inbox: Replica['inbox'] = []
    const node = new StrongNode({
      self: member,
      boot: 1,
      config: defaultStrongConfig,
      storage,
      store,
      terms: new Map(),
      isGone: () => false,
      now: this.#now,
      sink: {
        send: (to, messages) => this.#send(member, to, messages),
        answer: () => this.#answers++,
        settled: () => {},
        unfit: () => {},
        storageFailed: failed,
        mayHaveLost: () => {},
        hasLost: () => {},
        damaged: () => {},
        healed: () => {},
      },
    })
    this.#replicas.push({ node, inbox })
  }

  #send(from: number, to: number, messages: readonly StrongMessage[]): void {
    this.#writer.clear()
    for (const message of messages) writeStrong(this.#writer, message)
    this.#replicas[to - 1]!.inbox.push({ from, bytes: this.#writer.copy() })
  }

  /** Delivers the member's pending messages, and ends its simulated event loop turn. */
  #run(member: number): void {
    const { node, inbox } = this.#replicas[member - 1]!
    const now = this.#now
    for (const { from, bytes } of inbox.splice(0)) {
      this.#reader.reset(bytes)
      const messages: StrongMessage[] = []
      while (this.#reader.remaining > 0) messages.push(readStrong(this.#reader))
      node.receive(from, messages, now)
    }
    node.tick(now)
  }

  #turn(): void {
    this.#nowMs++
    for (let member = 1; member <= 3; member++) this.#run(member)
  }

  /** Simulates the arrival of a batch of commands, which leaves their keys in the CPU cache. */
  #receive(): void {
    for (let i = 0; i < batch; i++) {
      this.#at = (this.#at + 7919) % keys
      this.#partitions[i] = (this.#at * 31) % partitions
      this.#keys.copy(this.#received, i * keyLength, this.#at * keyLength, (this.#at + 1) * keyLength)
    }
  }

  #operate(writes: boolean): void {
    const { node } = this.#replicas[0]!
    const now = this.#now
    const key = this.#received
    for (let i = 0; i < batch; i++) {
      const partition = this.#partitions[i]!
      const view = node.begin(partition, now)
      if (view === undefined) throw new Error(`member 1 does not lead partition ${partition}`)
      const start = i * keyLength
      const end = start + keyLength
      if (writes) view.putFrom(key, start, end, value, 0, value.length, 0, 0)
      else if (view.borrow(key, start, end) === undefined) throw new Error('a key is missing')
      node.end(++this.#operations, now.monotonicMs + 1000)
    }
  }

  /** Runs one batch of writes. Their replies follow in the next simulated event loop turn. */
  #puts(): void {
    this.#receive()
    this.#operate(true)
    this.#turn()
  }

  /** Returns the time that each replica spends per operation, in microseconds. */
  measure(writes: boolean, rounds: number): number[] {
    const spentMs = [0, 0, 0]
    const timed = (member: number, action: () => void) => {
      const began = performance.now()
      action()
      spentMs[member - 1]! += performance.now() - began
    }
    const before = this.#answers
    for (let i = 0; i < rounds; i++) {
      this.#nowMs++
      this.#receive()
      timed(1, () => this.#operate(writes))
      for (let member = 1; member <= 3; member++) timed(member, () => this.#run(member))
    }
    if (this.#answers - before < (rounds - 2) * batch) throw new Error('operations were not answered')
    return spentMs.map((ms) => (1000 * ms) / rounds / batch)
  }
}
