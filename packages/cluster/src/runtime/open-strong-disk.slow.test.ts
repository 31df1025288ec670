import { openInline, openInlineRecordLog, PowerCutStorage, rounds, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { allKeys } from '../strong/journal/key-ranges.js'
import { type CommitOutcome, defaultStrongConfig, type StrongConfig } from '../strong/journal/strong-deps.js'
import type { StrongMessage } from '../strong/journal/strong-message.js'
import { StrongNode } from '../strong/journal/strong-node.js'
import { LogJournal } from './log-journal.js'
import { openStrongDisk, type StrongDisk } from './open-strong-disk.js'

const keys = 'abcdefgh'

/** The store's contents after each write. */
type States = Record<string, string>[]

let damages = 0

function openDisk(storage: PowerCutStorage, wasMember = false): Promise<StrongDisk> {
  const fail = (error: unknown) => {
    throw error
  }
  return openStrongDisk(
    {
      wasMember,
      hasOtherCopies: wasMember,
      openLog: (damage) => openInlineRecordLog(storage, { segmentBytes: 8 << 10, ...damage }),
      openRecords: (options) => openInline(storage, { memtableBytes: 8 << 10, ...options }),
    },
    { partitions: 1, onSynced: () => {}, onSyncFailed: fail, onDamage: () => damages++ },
  )
}

/** The only replica of a partition, on a simulated disk. */
class TestReplica {
  readonly outcomes = new Map<number, CommitOutcome>()
  readonly sent: StrongMessage[] = []
  readonly losses: string[] = []
  #nowMs = 0
  readonly #node: StrongNode
  readonly #boot: number

  static async start(storage: PowerCutStorage, boot: number, config: Partial<StrongConfig>): Promise<TestReplica> {
    const replica = new TestReplica(await openDisk(storage, boot > 1), boot, config)
    await replica.run(50)
    return replica
  }

  private constructor(disk: StrongDisk, boot: number, config: Partial<StrongConfig>) {
    this.#boot = boot
    this.#node = new StrongNode({
      self: 1,
      boot,
      config: { ...defaultStrongConfig, checkpointBytes: 3000, keptBytes: 0, ...config },
      storage: disk.storage,
      store: disk.store,
      terms: new Map([[0, boot - 1]]),
      isGone: () => false,
      now: this.#now,
      sink: {
        send: (_, messages) => this.sent.push(...messages),
        answer: (id, outcome) => this.outcomes.set(id, outcome),
        settled: () => {},
        unfit: () => {},
        storageFailed: (error) => {
          throw error
        },
        mayHaveLost: () => this.losses.push('may'),
        hasLost: (_, why) => this.losses.push(why),
        damaged: () => {},
        healed: () => {},
      },
    })
    this.adopt([])
  }

  adopt(learners: readonly number[], term = this.#boot): void {
    this.#node.adopt(0, [{ term, leader: 1, owners: [1], settled: false }], learners, this.#now)
  }

  receive(message: StrongMessage): void {
    this.#node.receive(2, [message], this.#now)
  }

  get #now() {
    return { monotonicMs: this.#nowMs, wallMs: 1_800_000_000_000 + this.#boot * 1e6 + this.#nowMs }
  }

  async run(turns: number): Promise<void> {
    for (; turns > 0; turns--) {
      this.#nowMs += 20
      this.#node.tick(this.#now)
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  write(id: number, key: string, value: string): void {
    const view = this.#node.begin(0, this.#now)!
    view.putSync(Buffer.from(key), Buffer.from(value))
    this.#node.end(id, this.#nowMs + 1e6)
  }

  contents(): Record<string, string> {
    const found: Record<string, string> = {}
    for (const key of keys) {
      const value = this.#node.begin(0, this.#now)!.getEntry(Buffer.from(key))?.value
      this.#node.abort()
      if (value !== undefined) found[key] = Buffer.from(value).toString()
    }
    return found
  }
}

/**
 * Makes random writes, and appends the store's expected contents after each to `states`. Returns the index of the first
 * unacknowledged write.
 */
async function writeSome(replica: TestReplica, random: SeededRandom, states: States): Promise<number> {
  const first = states.length
  for (let i = random.between(1, 150); i > 0; i--) {
    const key = random.pick([...keys])
    const value = `${states.length} `.repeat(random.between(1, 60))
    replica.write(states.length, key, value)
    states.push({ ...states.at(-1)!, [key]: value })
    if (random.chance(0.3)) await replica.run(1)
  }
  await replica.run(random.below(3))
  let acked = first
  while (replica.outcomes.get(acked) === 'ok') acked++
  return acked
}

test.each([
  ['process', false],
  ['machine', true],
  ['process', true],
] as const)('durability %s, power cuts %s: what is there is all writes up to one of them', async (durability, cuts) => {
  for (let seed = 1; seed <= rounds(60, 10); seed++) {
    const random = new SeededRandom(seed)
    let storage = new PowerCutStorage({ mapped: random.chance(0.5) })
    let states: States = [{}]
    let acked = 1
    for (let boot = 1; boot <= 5; boot++) {
      const replica = await TestReplica.start(storage, boot, { durability })
      const found = JSON.stringify(replica.contents())
      const end = states.findLastIndex((state) => sorted(state) === found)
      expect(end, `seed ${seed}, start ${boot}`).toBeGreaterThanOrEqual(acked - 1)
      states = states.slice(0, end + 1)
      acked = await writeSome(replica, random, states)
      const isCut = cuts && random.chance(0.7)
      storage = isCut ? storage.crashClone(random.next(), seed) : storage.processCrashClone()
      if (isCut && durability === 'process') acked = 1
      if (random.chance(0.3)) {
        // Simulate a process that crashes right after opening the disk.
        await openDisk(storage)
        storage = storage.processCrashClone()
      }
    }
  }
})

test('an owner without others goes on with its records although the journal is damaged', async () => {
  const before = damages
  for (let seed = 1; seed <= rounds(60, 20); seed++) {
    const random = new SeededRandom(seed)
    let storage = new PowerCutStorage({ mapped: random.chance(0.5) })
    const states: States = [{}]
    for (let boot = 1; boot <= 4; boot++) {
      const replica = await TestReplica.start(storage, boot, { durability: 'machine' })
      expect(sorted(replica.contents()), `seed ${seed}, start ${boot}`).toBe(sorted(states.at(-1)!))
      await writeSome(replica, random, states)
      await replica.run(20)
      storage = storage.processCrashClone()
      const path = `/records/${random.pick(storage.list('/records').filter((name) => name.endsWith('.log')))}`
      const content = storage.contentOf(path).slice()
      // Corrupt a position after the file header.
      const start = 4096 + random.below(content.length - 4096)
      content.fill(0x5a, start, start + 512)
      storage.putFile(path, content)
    }
  }
  expect(damages).toBeGreaterThan(before)
})

test('so many bytes of the journal are kept for owners that are behind, also if they are in several segments', async () => {
  const replica = await TestReplica.start(new PowerCutStorage({ mapped: true }), 1, {
    checkpointBytes: 3000,
    keptBytes: 1 << 20,
  })
  for (let i = 1; i <= 100; i++) {
    replica.write(i, 'a', 'x'.repeat(500))
    await replica.run(1)
  }
  replica.adopt([2])
  await replica.run(2)
  replica.receive({ kind: 'appendReject', partition: 0, term: 1, prevIndex: 100, applied: 1 })
  replica.sent.length = 0
  await replica.run(5)
  expect(replica.sent.find(({ kind }) => kind === 'append' || kind === 'snapshotChunk')).toMatchObject({
    kind: 'append',
    prevIndex: 1,
  })
})

test('the store keeps its records after a power cut, though little else than terms was in the log since', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  const replica = await TestReplica.start(storage, 1, {})
  replica.write(1, 'a', 'value')
  await replica.run(10)
  for (let term = 2; term < 1000; term++) {
    replica.adopt([], term)
    await replica.run(1)
  }
  const again = await TestReplica.start(storage.crashClone(0, 1), 1000, {})
  expect(again.contents()).toEqual({ a: 'value' })
})

test('a sync during a turn does not put off the one of what the turn has written', async () => {
  const log = await openInlineRecordLog(new PowerCutStorage({ mapped: true }))
  const journal = new LogJournal(log, { onSynced: () => {}, onSyncFailed: () => {} })
  const none = { number: 0, term: 0 }
  for (let promisedTerm = 1; promisedTerm < 1e12; promisedTerm *= 300) {
    journal.save(0, {
      promisedTerm,
      hasIntactLog: true,
      applied: none,
      commit: 0,
      time: 0,
      last: 0,
      partial: false,
      damaged: false,
    })
    journal.sync()
    journal.commit()
    journal.sync()
    await new Promise((resolve) => setImmediate(resolve))
    expect(journal.syncedLsn).toBe(journal.lsn)
  }
  await log.close()
})

const sorted = (state: Record<string, string>) => JSON.stringify(Object.fromEntries(Object.entries(state).sort()))

test('records from before the journals survive a power cut, as the journals say', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  const records = await openInline(storage, {})
  records.putSync(Buffer.from('a'), Buffer.from('alone'))
  await openStrongDisk(
    { isAdopted: true, openLog: (damage) => openInlineRecordLog(storage, damage), openRecords: async () => records },
    { partitions: 1, onSynced() {}, onSyncFailed() {}, onDamage() {} },
  )
  const { store } = await openDisk(storage.crashClone(0, 1))
  expect(store.records.getEntry(Buffer.from('a'))).toBeDefined()
})

describe('the comparison of journal and store at a start', () => {
  const logsOf = (storage: PowerCutStorage, directory: string) =>
    storage
      .list(directory)
      .filter((name) => name.endsWith('.log'))
      .map((name) => `${directory}/${name}`)

  /** Makes twenty writes that reach the record store, but that the store has not fsynced yet. */
  async function written(config = {}) {
    const storage = new PowerCutStorage({ mapped: true })
    const replica = await TestReplica.start(storage, 1, { checkpointBytes: 1e9, ...config })
    for (let i = 0; i < 20; i++) {
      replica.write(i, keys[i % keys.length]!, `value ${i};`)
      await replica.run(2)
    }
    return { storage, contents: replica.contents() }
  }

  function flip(storage: PowerCutStorage, directory: string, text: string) {
    const path = logsOf(storage, directory).find((each) => Buffer.from(storage.contentOf(each)).includes(text))!
    const content = storage.contentOf(path)
    content[Buffer.from(content).indexOf(text)]! ^= 1
  }

  test('finds nothing after the end of the process alone', async () => {
    const { storage } = await written()
    const { storage: journal } = await openDisk(storage.processCrashClone())
    expect(journal).toMatchObject({ hadPowerLoss: false, isDamaged: false })
    expect([...journal.stored()]).toMatchObject([{ commit: 20, state: { hasIntactLog: true, damaged: false } }])
  })

  test('has entries applied again that the log of the store has lost, also if the start is interrupted', async () => {
    const { storage, contents } = await written()
    let after = storage.processCrashClone()
    flip(after, '/store', 'value 5;')
    await openDisk(after)
    after = after.processCrashClone()
    const replica = await TestReplica.start(after, 2, {})
    expect(replica.contents()).toEqual(contents)
    expect(replica.losses).toEqual([])
  })

  test('does not count a journal as whole whose file system has failed, although the machine has not restarted', async () => {
    const { storage } = await written()
    const replica = await TestReplica.start(storage.crashClone(0, 1, true), 2, {})
    expect(replica.losses).toEqual(['may'])
  })

  test('does not count a journal as whole whose end is damaged', async () => {
    const after = (await written()).storage.processCrashClone()
    flip(after, '/records', 'value 18;')
    expect((await openDisk(after)).storage.hadPowerLoss).toBe(true)
  })

  // The store is rebuilt from the journal, which is still whole. Without the journal, its records are all that is left.
  test.each([
    ['/store', []],
    ['/records', ['damaged', 'may']],
  ])('finds damage if %s is empty, also after an interrupted start', async (directory, losses) => {
    const { storage, contents } = await written({ checkpointBytes: 100 })
    let after = storage.processCrashClone()
    for (const name of after.list(directory)) after.remove(`${directory}/${name}`)
    await openDisk(after, true)
    after = after.processCrashClone()
    const replica = await TestReplica.start(after, 2, {})
    expect([replica.losses, replica.contents()]).toEqual([losses, contents])
  })

  test('repairs a store that cannot be opened, and then distrusts it', async () => {
    const after = (await written({ checkpointBytes: 100 })).storage.processCrashClone()
    flip(after, '/store', 'value 5;')
    await expect(openDisk(after)).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
    const { storage: journal, store } = await openDisk(after, true)
    expect([...journal.stored()]).toMatchObject([{ state: { damagedRanges: allKeys } }])
    expect(store.records.healing!.wasRepaired).toBe(false)
  })
})

const journalOptions = { onSynced: () => {}, onSyncFailed: () => {} }

test('an entry that was read from a journal stays valid after later calls', async () => {
  const log = await openInlineRecordLog(new PowerCutStorage({ mapped: true }))
  const journal = new LogJournal(log, journalOptions)
  const texts = ['short', 'long '.repeat(20_000), 'last']
  const offsets = texts.map((text, number) =>
    journal.append(0, { number, term: 1 }, { term: 1, time: number, writes: Buffer.from(text) }, 0),
  )
  const entries = offsets.map((offset) => journal.read(offset))
  await log.close()
  expect(entries.map(({ writes }) => Buffer.from(writes).toString())).toEqual(texts)
})

test.each([false, true])(
  'a journal of version 1 is raised at open, but a corrupt one only after its marks (corrupt: %s)',
  async (isDamaged) => {
    const disk = new PowerCutStorage({ mapped: true })
    const log = await openInlineRecordLog(disk)
    onTestFinished(() => log.close())
    // Version 1 has no blocks. This is entry 1 of partition 0, in term 1, without writes.
    log.append(Uint8Array.of(1, 0, 0, 0, 0, 1, 9), 0, 7)
    log.commit()
    const journal = Object.assign(new LogJournal(log, journalOptions), { isDamaged })
    const end = journal.lsn
    async function stored() {
      await journal.syncStoreSequence()
      await using reopened = await openInlineRecordLog(disk.processCrashClone())
      const found = new LogJournal(reopened, journalOptions)
      return [found.version, [...found.stored()][0]!.journal.last]
    }
    journal.compare({ sequence: 0, syncedSequence: 0 }, false)
    expect([journal.lsn > end, await stored()]).toEqual(isDamaged ? [false, [1, 1]] : [true, [3, 1]])
    journal.markRecovered()
    expect(await stored()).toEqual([3, 1])
  },
)
