import { CaskadeError, isIndexKey, newCatalog } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { createTopology } from '../../coordination/create-topology.js'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import { PagedLists } from '../../testing/paged-lists.js'
import { replayingRunner } from '../../testing/replaying-runner.js'
import { runTransactionHistory, TransactionWorld } from '../../testing/transaction-world.js'
import { Command, type CommandOutcome } from '../commands/command.js'
import { deferAsLarge, handBack, type PartitionStore, unappliedKeys } from '../journal/command-view.js'
import { everyKey, hiddenKind, Locks } from '../journal/locks.js'
import { defaultStrongConfig } from '../journal/strong-deps.js'
import { StrongNode } from '../journal/strong-node.js'
import { readLock, writeLock } from '../journal/transaction-format.js'
import { WriteCursor } from '../journal/write-list.js'
import { StrongPartitions } from '../partitions/strong-partitions.js'
import { storedKeys } from './large-store.js'
import { defaultWriteSizes } from './large-writes.js'
import type { Transaction } from './transactions.js'

test('random histories with transactions keep every promise', () => {
  for (let seed = 2001; seed <= 2000 + rounds(60, 20); seed++) runTransactionHistory(seed, { StrongPartitions })
  expect.assertions(0)
})

test('so do those whose lists are collections: no page is missing, and none stays behind', () => {
  for (let seed = 1; seed <= rounds(60, 6); seed++) new TransactionWorld(seed, { StrongPartitions }, true).play(1000)
  expect.assertions(0)
})

test.each([
  [2024, false],
  [26, true],
])('deadlines run again when an attempt has ended or waits for a lost step: seed %i', (seed, hasPages) => {
  expect(() => new TransactionWorld(seed, { StrongPartitions }, hasPages).play(1000)).not.toThrow()
})

test.each([
  [1042, 'an outcome is removed although its home gets a new leader 5 seconds after a full disk'],
  [1384, 'a command is answered although the withdrawal of an announcement is lost'],
])('seed %i: %s', (seed) => {
  expect(() => runTransactionHistory(seed, { StrongPartitions })).not.toThrow()
})

const bytes = (text: string) => Buffer.from(text, 'latin1')
/** The first byte of a key is its partition. */
const a = '\u0000a'
const b = '\u0001b'
const c = '\u0002c'

type Run = (store: PartitionStore) => string | undefined

/**
 * Creates member 1, which leads all partitions except those in `elsewhere`. Member 2 leads those, and never responds.
 */
function node(elsewhere: readonly number[] = [], isDead = false, count = 4) {
  const now = { monotonicMs: 1000, wallMs: 1_800_000_000_000 }
  const ids = ['node1', 'node2']
  const created = createTopology({
    nodes: ids.map((id) => ({ id, host: id, zone: 'zone', address: id })),
    partitions: count,
    strong: true,
  })
  const leaderOf = (partition: number) => (elsewhere.includes(partition) ? 2 : 1)
  const rows = created.rows.map(([partitionConfig], i) => [
    { ...partitionConfig!, leader: leaderOf(i), owners: [leaderOf(i)] },
  ])
  const storage = new ModelJournalStorage()
  const store = new ModelStrongStore(storage)
  const commands = new Map<string, Run>()
  const topology = { ...created, rows, target: rows.map(([partitionConfig]) => partitionConfig!.owners) }
  const homes: number[] = []
  const run = (records: PartitionStore, name: Uint8Array, home: number) => {
    homes.push(home)
    return bytes(commands.get(Buffer.from(name).toString())!(records) ?? '')
  }
  const thread = { isPresent: true, isBusy: false, work: [] as (() => void)[] }
  const largeRunner = replayingRunner({
    rules: { ...defaultWriteSizes, bytesMax: 1 << 30, newId: () => Buffer.alloc(8), partitionOf: (key) => key[0]! },
    keysOf: () => (thread.isPresent ? [bytes(a)] : undefined),
    run: (records, { command, partition }) => run(records, command, partition),
    later: (action) => thread.work.push(action),
  })
  const partitions = new StrongPartitions({
    self: 1,
    boot: 1,
    topology,
    liveness: { of: (id) => (isDead && id === 'node2' ? 'dead' : 'alive') },
    config: defaultStrongConfig,
    storage,
    store,
    run,
    largeRunner,
    send: () => true,
    propose: () => {},
    event: () => {},
    now,
  })
  const turn = (turns = 1) => {
    for (let i = 0; i < turns; i++) {
      now.monotonicMs++
      now.wallMs++
      if (!thread.isBusy) thread.work.shift()?.()
      partitions.tick(now)
    }
  }
  turn(600)
  const begin = (run: Run, client = 0, length = 0) => {
    const name = `${commands.size}`.padEnd(length)
    commands.set(name, run)
    const answers: string[] = []
    const asker = {
      client,
      answered: (_: number, outcome: CommandOutcome, reply: Uint8Array) =>
        answers.push(`${outcome} ${Buffer.from(reply).toString('latin1')}`.trim()),
    }
    return { name: bytes(name), asker, answers }
  }
  return {
    now,
    turn,
    store,
    partitions,
    topology,
    thread,
    homes,
    begin,
    entries: () => [0, 1, 2, 3].reduce((sum, partition) => sum + partitions.status(partition)!.applied, 0),
    /** Submits a command, and returns the array in which its replies appear later. */
    submit(key: string, run: Run, client?: number): string[] {
      const { name, asker, answers } = begin(run, client)
      partitions.submit(new Command(asker, 0, key.charCodeAt(0), name, true, now.monotonicMs + 10_000), now)
      return answers
    },
    transact(keys: readonly string[], run: Run, options: Partial<Transaction> = {}): string[] {
      const { name: command, asker, answers } = begin(run)
      const all = keys.map((key) => ({ key: bytes(key), isRead: true }))
      const deadlineMs = now.monotonicMs + 1000
      partitions.transact({ asker, place: 0, keys: all, command, writes: true, deadlineMs, ...options }, now)
      return answers
    },
  }
}

const read = (store: PartitionStore, key: string) => Buffer.from(store.getEntry(bytes(key))?.value ?? '-').toString()
const write = (store: PartitionStore, key: string, value: string) => store.putSync(bytes(key), bytes(value))

test('a command sees and changes keys of several partitions as if they were in one', () => {
  const { submit, transact, turn } = node()
  submit(a, (store) => void store.putSync(bytes(a), bytes('1'), { expiresAt: 2_000_000_000_000, tag: 3 }))
  const renamed = transact([a, b, c], (store) => {
    const { value, expiresAt, tag } = store.getEntry(bytes(a))!
    store.putSync(bytes(b), value, { expiresAt, tag })
    store.deleteSync(bytes(a))
    const failing = () =>
      store.atomic(() => {
        write(store, a, '2')
        write(store, b, '2')
        write(store, c, '2')
        throw new Error('on purpose')
      })
    expect(failing).toThrow('on purpose')
    return `${read(store, a)} ${read(store, b)} ${read(store, c)}`
  })
  turn(20)
  expect(renamed).toEqual(['ok - 1 -'])
  const found = [a, b, c].map((key) => submit(key, (store) => JSON.stringify(store.getEntry(bytes(key)) ?? null)))
  turn(20)
  expect(found[0]).toEqual(['ok null'])
  expect(found[1]![0]).toMatch(/"expiresAt":2000000000000,"tag":3/)
  expect(found[2]).toEqual(['ok null'])
})

test('the record of a key that is only overwritten is not sent', () => {
  const { submit, transact, turn } = node()
  submit(a, (store) => void write(store, a, 'old'))
  const keys = [a, b].map((key) => ({ key: bytes(key), isRead: false }))
  const reading = (store: PartitionStore) => {
    write(store, b, 'new')
    expect(() => read(store, a)).toThrow('was not fetched for reading')
    write(store, a, 'new')
    return read(store, a)
  }
  const answers = transact([], reading, { keys })
  turn(20)
  expect(answers).toEqual(['ok new'])
})

test('a transaction that reads too much in another partition hears that, and leaves no lock', () => {
  const { submit, transact, turn, store, thread } = node()
  thread.isPresent = false
  const keys = [a, '\u0000other']
  for (const key of keys) submit(key, (records) => void write(records, key, 'x'.repeat(7 << 20)))
  const transaction = transact([...keys, b], () => undefined)
  turn(20)
  expect([transaction, store.openRecords()]).toEqual([['too long'], []])
})

test('a command that writes more than fits into a message has no effect, and holds up nobody', () => {
  const { submit, transact, turn } = node()
  const long = 'x'.repeat(7 << 20)
  const writeTwo =
    (...keys: string[]) =>
    (store: PartitionStore) => {
      for (const key of keys) write(store, key, long)
      return undefined
    }
  const answers = [
    submit(a, writeTwo(a, `${a}2`)),
    transact([a, b], writeTwo(a, b)),
    transact([a, `${a}2`, b], writeTwo(a, `${a}2`)),
    transact([a, b, ...Array.from({ length: 200 }, (_, i) => a + long.slice(0, 65_000) + i)], () => undefined),
  ]
  turn(200)
  expect(answers).toEqual(answers.map(() => ['too long']))
  const found = [a, b].map((key) => submit(key, (store) => read(store, key)))
  turn(20)
  expect(found).toEqual([['ok -'], ['ok -']])
})

test('a command that has written something is not repeated with its token', () => {
  const { transact, turn } = node()
  let runs = 0
  const token = bytes('\u0002token')
  const answers = Array.from({ length: 3 }, () => {
    const next = transact([a, b], (store) => `${runs++ > 0 && write(store, b, 'x') > 0}`, { token })
    turn(20)
    return next
  })
  expect(answers).toEqual([['ok false'], ['ok true'], ['ok true']])
  expect(runs).toBe(2)
})

test('a command waits for a transaction whose home does not answer, and only later ones of its client wait for it', () => {
  const { submit, transact, turn } = node([1])
  const transaction = transact([a, b], () => undefined)
  turn(10)
  const waiting = submit(a, (store) => read(store, a), 1)
  turn(100)
  const [behind, other] = [1, 2].map((client) => submit('\u0000other', () => 'other', client))
  turn(10)
  expect([waiting, behind, other]).toEqual([[], [], ['ok other']])
  turn(5000)
  expect([transaction, waiting, behind]).toEqual([['uncertain'], ['unavailable'], ['ok other']])
})

test('a transaction locks nothing while its home has no leader', () => {
  const { submit, transact, turn } = node([1], true)
  const transaction = transact([a, b], () => undefined)
  turn(10)
  const other = submit(a, (store) => read(store, a))
  turn(10)
  expect([transaction, other]).toEqual([[], ['ok -']])
  turn(1000)
  expect(transaction).toEqual(['unavailable'])
})

test('if transactions always lock a key, other commands with it have their turn', () => {
  const { submit, transact, turn } = node()
  const transactions = Array.from({ length: 100 }, () => transact([a, b], (store) => void write(store, a, 'x')))
  turn(5)
  const waiting = submit(a, (store) => read(store, a))
  for (let i = 0; i < 100; i++) transactions.push(transact([a, b], () => undefined))
  turn(250)
  expect([waiting, transactions.at(-1)]).toEqual([['ok x'], []])
})

test('transactions that need the same keys run one after another, without long pauses', () => {
  const { transact, turn } = node()
  const increment = (store: PartitionStore) => {
    const next = `${Number(read(store, a).replace('-', '0')) + 1}`
    for (const key of [a, b, c]) write(store, key, next)
    return next
  }
  const answers = Array.from({ length: 100 }, () => transact([a, b, c], increment))
  turn(1000)
  expect(new Set(answers.flat())).toEqual(new Set(Array.from({ length: 100 }, (_, i) => `ok ${i + 1}`)))
})

test('after a leader was without its lease for a moment, an unlock does not wait behind the steps that wait for it', () => {
  const { transact, turn } = node()
  const answers = Array.from({ length: 20 }, () => transact([a, b, c], (store) => void write(store, a, 'x')))
  turn(30)
  expect(answers.flat().length).toBeLessThan(20)
  const holds = vi
    .spyOn(StrongNode.prototype, 'hasLease')
    .mockImplementation((partition) => partition !== a.charCodeAt(0))
  turn(30)
  holds.mockRestore()
  turn(300)
  expect(answers.flat()).toEqual(answers.map(() => 'ok'))
})

test('transactions that wait for a leader take only so much memory', () => {
  const { transact, turn } = node([1], true)
  const command = new Uint8Array(300 << 20)
  const submit = () => transact([a, b], () => undefined, { command })
  expect([submit(), submit()]).toEqual([[], ['unavailable']])
  turn(1100)
  expect(submit()).toEqual([])
})

test('a transaction that only reads writes nothing, also while other keys change', () => {
  const { submit, transact, turn, store } = node()
  submit(a, (records) => void write(records, a, '1'))
  const answers = transact([a, b, c], (records) => read(records, a) + read(records, b), { writes: false })
  for (let i = 0; i < 20; i++) {
    submit(b, (records) => void write(records, `${b}2`, 'x'))
    turn()
    expect(store.openRecords()).toEqual([])
  }
  expect(answers).toEqual(['ok 1-'])
})

test.each(['deleted', 'expired'])('a transaction that only reads notices a record that was written and %s', (how) => {
  const { submit, transact, turn, now } = node()
  let runs = 0
  const answers = transact([a, b], () => `${++runs}`, { writes: false })
  submit(a, (store) => void store.putSync(bytes(a), bytes('1'), { expiresAt: how === 'expired' ? store.nowMs + 1 : 0 }))
  if (how === 'deleted') submit(a, (store) => void store.deleteSync(bytes(a)))
  now.wallMs += 5000
  turn(30)
  expect(answers).toEqual(['ok 2'])
})

test('the limit for what a transaction reads is for all other partitions together', () => {
  const { submit, transact, turn, thread } = node()
  thread.isPresent = false
  for (const key of [a, b]) submit(key, (store) => void write(store, key, 'x'.repeat(7 << 20)))
  const answers = [true, false].map((writes) => transact([a, b, c], () => undefined, { writes }))
  turn(30)
  expect(answers).toEqual([['too long'], ['too long']])
  thread.isPresent = true
  const large = transact([a, b, c], (store) => `${(read(store, a) + read(store, b)).length >> 20}`)
  turn(100)
  expect(large).toEqual(['ok 14'])
})

test('a command that writes or deletes a locked key without reading it waits too', () => {
  const { submit, transact, turn } = node([1])
  transact([a, b], () => undefined)
  turn(10)
  const answers = [
    submit(a, (store) => void write(store, a, 'x')),
    submit(a, (store) => void store.deleteSync(bytes(a))),
  ]
  turn(100)
  expect(answers).toEqual([[], []])
})

test('putHere() declines a locked key without any effect, and writes another key of its partition', () => {
  const { partitions, store, now, begin, transact, turn } = node([1])
  transact([a, b], () => undefined)
  turn(10)
  const put = (key: string) => {
    const { asker, answers } = begin(() => undefined)
    const bounds = { keyStart: 0, keyEnd: key.length, valueStart: key.length, valueEnd: key.length + 1 }
    const direct = { bytes: bytes(`${key}x`), ...bounds, ttlMs: 0, encode: () => expect.unreachable() }
    return { outcome: partitions.putHere(asker, 0, 0, direct, 10_000, now), answers }
  }
  const results = [put(a), put('\u0000other')]
  turn(100)
  expect(results).toEqual([
    { outcome: 'submit', answers: [] },
    { outcome: 'ran', answers: ['ok'] },
  ])
  expect([store.contents(0).a, store.contents(0).other]).toEqual([undefined, 'x'])
})

test('records that transactions have read count as their memory', () => {
  const { submit, transact, turn } = node([1])
  submit(a, (store) => void write(store, a, 'x'.repeat(7 << 20)))
  transact([b, c], () => undefined, { command: new Uint8Array(500 << 20) })
  const inspect = (...keys: string[]) => {
    const answers = transact(keys, () => undefined, { writes: false })
    turn(20)
    return answers
  }
  expect([inspect(a, c), inspect(a, c), inspect(a, b, c), inspect(a, c)]).toEqual([['ok'], ['ok'], [], ['unavailable']])
})

test('a transaction over two partitions takes three entries, if another one follows', () => {
  const { transact, turn, entries, store } = node()
  const before = entries()
  for (let i = 0; i < 10; i++) {
    transact([a, b], (records) => void write(records, a, 'x'))
    turn(200)
  }
  turn(2000)
  expect([entries() - before, store.openRecords()]).toEqual([31, []])
})

test('transactions that need the same 100 partitions do not ask them one after another', () => {
  const { transact, turn } = node([], false, 128)
  const keys = Array.from({ length: 100 }, (_, i) => `${String.fromCharCode(i)}key`)
  const append = (store: PartitionStore) => void write(store, keys[50]!, `${read(store, keys[50]!)}x`)
  const answers = Array.from({ length: 9 }, (_, i) => transact(keys.slice(i % 3), append))
  turn(150)
  const last = transact(keys, (store) => read(store, keys[50]!))
  turn(20)
  expect([...answers, last].flat()).toEqual([...answers.map(() => 'ok'), 'ok -xxxxxxxxx'])
})

test.each([
  ['puts', 0, 6000],
  ['deletions', undefined, 3000],
  ['puts that have expired', 1, 3000],
])('an index that is created before the unlock of %s gets its entries in short pieces', (_, expiresAt, wanted) => {
  const { submit, transact, turn, store, partitions, topology, now } = node()
  const keys = Array.from({ length: 50 }, (_, i) => a + String(i).padStart(4000, '0'))
  const tagged = (first: number) => JSON.stringify({ tags: Array.from({ length: 60 }, (_, i) => first + i) })
  for (const key of keys) submit(key, (view) => void write(view, key, tagged(0)))
  let hasRun = false
  const answers = transact([...keys, b], (view) => {
    for (const key of keys)
      if (expiresAt === undefined) view.deleteSync(bytes(key))
      else view.putSync(bytes(key), bytes(tagged(100)), { expiresAt })
    hasRun = true
    return 'done'
  })
  while (!hasRun) turn()
  const value = { ...newCatalog(), indexCount: 1, indexes: [{ name: 'tags', number: 1, prefix: '', paths: ['tags'] }] }
  partitions.adopt({ ...topology, catalog: { revision: 1, value } }, now)
  let [longest, entries] = [0, 0]
  store.onApply = (_partition, _number, { writes }) => {
    longest = Math.max(longest, writes.length)
    for (const cursor = new WriteCursor().begin(writes); cursor.next();)
      if (isIndexKey(cursor.bytes, cursor.keyStart, cursor.keyEnd)) entries++
  }
  const seen = submit(a, (view) => [...new Set(keys.map((key) => read(view, key)))].join())
  turn(3000)
  expect([answers, seen]).toEqual([['ok done'], [`ok ${expiresAt === 0 ? tagged(100) : '-'}`]])
  expect(longest).toBeLessThan(2 * defaultStrongConfig.messageBytes)
  expect(entries).toBe(wanted)
  expect(store.openRecords()).toEqual([])
})

test('commands that wait behind one that is handed back run after its transaction, and other clients go on', () => {
  const { submit, turn, partitions, now, begin } = node()
  let postponements = 2
  let release = () => {}
  const { name } = begin((store) => void (postponements-- > 0 ? store.postpone() : handBack(store)))
  const asker = { client: 7, answered: () => (release = partitions.holdBack()) }
  partitions.submit(new Command(asker, 0, 0, name, true, now.monotonicMs + 1000), now)
  const append = (text: string, client: number) =>
    submit(
      a,
      (store) => {
        write(store, a, read(store, a) + text)
        return read(store, a)
      },
      client,
    )
  const later = [append('1', 7), append('2', 7)]
  turn(100)
  const other = append('0', 8)
  turn(100)
  expect([other, ...later]).toEqual([['ok -0'], [], []])
  release()
  turn(100)
  expect(later).toEqual([['ok -01'], ['ok -012']])
})

test.each([
  ['a leader that answers nothing', false, false],
  ['no leader', true, false],
  ['no leader at the home of a transaction', true, true],
])('a partition with %s is stalled while writes wait for it', (_, isDead, isTransaction) => {
  const { submit, transact, turn, partitions } = node([2], isDead)
  const writeFor = (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      submit(b, (store) => void write(store, b, '1'))
      if (isTransaction) transact([a, c], () => '')
      else submit(c, () => '')
      turn(1000)
    }
    return partitions.stalledPartitions
  }
  expect([writeFor(5), writeFor(7)]).toEqual([[], [2]])
  turn(30_000)
  expect(partitions.stalledPartitions).toEqual([])
})

test('so is one whose leader cannot commit an entry, long after its client has left', () => {
  const { submit, turn, partitions, store } = node()
  const full = vi.spyOn(store, 'apply').mockImplementation(() => {
    throw new CaskadeError('CASKADE_DISK_FULL', 'on purpose')
  })
  const inBlocks = vi.spyOn(store, 'applyBlock').mockImplementation(full.getMockImplementation() as () => never)
  const answers = submit(b, (view) => void write(view, b, '1'))
  turn(30_000)
  expect([answers, partitions.stalledPartitions]).toEqual([['uncertain'], [1]])
  for (const spy of [full, inBlocks]) spy.mockRestore()
  turn(2000)
  expect(partitions.stalledPartitions).toEqual([])
})

const spread = (count: number) => Array.from({ length: count }, (_, i) => `${String.fromCharCode(i % 4)}key${i}`)

test('1,000 undeclared keys take two runs, and only the last one has an effect', () => {
  const { transact, turn } = node()
  let [runs, effects] = [0, 0]
  const run = (store: PartitionStore) => {
    runs++
    store.afterCommit(() => effects++)
    for (const key of spread(1000)) write(store, key, `${read(store, key)}x`)
    return [...new Set(spread(1000).map((key) => read(store, key)))].join()
  }
  const answers = transact([a], run, { hasOtherKeys: true })
  turn(30)
  expect([answers, effects]).toEqual([['ok -x'], 1])
  expect(runs).toBe(2)
})

test("two commands that want each other's keys both finish", () => {
  const { transact, turn } = node()
  const append = (store: PartitionStore) => {
    for (const key of [a, b, ...spread(100)]) write(store, key, `${read(store, key)}x`)
    return read(store, a) + read(store, b)
  }
  const answers = [a, b].map((key) => transact([key], append, { hasOtherKeys: true }))
  turn(200)
  expect(answers.flat().sort()).toEqual(['ok -x-x', 'ok -xx-xx'])
})

test('a command that wants another key in each run finishes as a large one', () => {
  const { transact, turn, store } = node()
  let runs = 0
  const answers = transact([a], (view) => void write(view, b + Math.min(++runs, 40), 'x'), { hasOtherKeys: true })
  turn(3000)
  expect([answers, store.openRecords()]).toEqual([['ok'], []])
})

test('a large command keeps its lock for long. Commands for its key wait beyond their deadlines, and nothing else waits', () => {
  const { submit, transact, turn, partitions, now, thread } = node()
  thread.isBusy = true
  const append = (text: string) => (store: PartitionStore) => {
    if (text === 'L' && 'deferAsLarge' in store) deferAsLarge(store)
    write(store, a, read(store, a) + text)
    return read(store, a)
  }
  const waiting = [submit(a, append('L'), 1), submit(`${a}2`, () => 'behind', 1)]
  turn(50)
  waiting.push(submit(a, append('c'), 2), transact([a, b], append('t')))
  turn(20_000)
  const others = submit(`${a}2`, () => 'other', 3)
  const range = { after: bytes(''), prefix: bytes(''), limit: 10, bytesMax: 1000, keysOnly: true }
  partitions.list(range, now.monotonicMs + 100, (page) => others.push(page ? 'listed' : 'late'), now)
  turn(50)
  expect([others.sort(), waiting.flat()]).toEqual([['listed', 'ok other'], []])
  thread.isBusy = false
  turn(200)
  expect(waiting.flat()).toEqual(['ok -L', 'ok behind', 'ok -Lc', 'ok -Lct'])
})

test('a listing in a command waits for a transaction that was answered and has not unlocked its keys', () => {
  const { transact, submit, turn, store } = node()
  const answers = transact([a, b], (view) => void write(view, a, 'x'))
  const hasKey = (view: PartitionStore) =>
    `${unappliedKeys(view).some((key) => bytes(a).equals(key)) || store.records.getEntry(bytes(a)) !== undefined}`
  while (store.openRecords().length === 0) turn()
  const listed = submit(a, hasKey)
  turn(50)
  expect([answers, listed]).toEqual([['ok'], ['ok true']])
})

test('while a large command lists its home, writes and transactions wait there, and reads do not', () => {
  const { submit, transact, turn, thread, store } = node()
  for (const key of [`${a}1`, `${a}2`, b]) submit(key, (view) => void write(view, key, 'old'))
  const counted = submit(
    a,
    (view) => {
      if ('deferAsLarge' in view) return void deferAsLarge(view)
      thread.isBusy = true
      write(view, `${a}1`, `${[...storedKeys(view, {})].length}`)
      return read(view, `${a}1`)
    },
    1,
  )
  turn(100)
  const add = (key: string) => (view: PartitionStore) => void write(view, key, 'new')
  const waiting = [counted, submit(a, add(`${a}3`), 2), transact([`${a}4`, c], add(`${a}4`))]
  const served = [submit(a, (view) => read(view, `${a}1`), 3), submit(b, add(b), 4)]
  turn(5000)
  expect([waiting.flat(), served.flat()]).toEqual([[], ['ok old', 'ok']])
  for (let run = 0; run < 3; run++) {
    thread.isBusy = false
    turn(1000)
  }
  expect([waiting.flat(), store.openRecords()]).toEqual([['ok 2', 'ok', 'ok'], []])
})

test('an attempt that wants all keys is not overtaken by new attempts', () => {
  const locks = new Locks(bytes(''))
  const nameOf = (id: string) => String.fromCharCode(hiddenKind.lock) + id
  const lock = writeLock({ home: 0, limitMs: 1, keys: [bytes(a)] })
  locks.add(nameOf('first'), lock, 0, lock.length, 0, 0, false)
  const waits = (id: string, wantsEveryKey: boolean) =>
    locks.findConflict(bytes(nameOf(id)), wantsEveryKey) !== undefined
  expect([waits('new', false), waits('lister', true)]).toEqual([false, true])
  expect([waits('new', false), waits('first', false), waits('first', true)]).toEqual([true, false, false])
})

test('thousands of commands can wait for a large one, and keep their order', () => {
  const { submit, turn, thread } = node()
  thread.isBusy = true
  submit(a, (store) => void ('deferAsLarge' in store ? deferAsLarge(store) : write(store, a, '0')), 1)
  turn(50)
  const count = (store: PartitionStore) => {
    write(store, a, `${Number(read(store, a)) + 1}`)
    return read(store, a)
  }
  const waiting = Array.from({ length: 3000 }, (_, i) => submit(a, count, 2 + (i % 100)))
  turn(50)
  thread.isBusy = false
  turn(200)
  expect(waiting.flat()).toEqual(waiting.map((_, i) => `ok ${i + 1}`))
})

test.each([
  ['one client', () => 1],
  ['pipelines', (i: number) => 1 + Math.floor(i / 1024)],
  ['clients of their own', (i: number) => 1 + i],
  ['no client', () => 0],
])('5,000 commands of %s can wait for their turn, and keep their order', (_, clientOf) => {
  const { submit, turn } = node()
  let left = 0
  let count = 0
  const script = (store: PartitionStore) => (left-- > 0 ? `${++count}` : void store.postpone())
  const waiting = Array.from({ length: 5000 }, (_, i) => submit(a, script, clientOf(i)))
  for (let round = 0; round < 10; round++) {
    left = 700
    turn(10)
  }
  expect(waiting.flat()).toEqual(waiting.map((_, i) => `ok ${i + 1}`))
})

test('5,000 commands can wait for a transaction, and are refused when half of their time is over', () => {
  const { submit, transact, turn } = node([1])
  transact([a, b], () => undefined)
  turn(10)
  const waiting = Array.from({ length: 5000 }, (_, i) => submit(a, (store) => read(store, a), 1 + (i >> 10)))
  turn(4900)
  expect(waiting.flat()).toEqual([])
  turn(120)
  expect(waiting.flat()).toEqual(waiting.map(() => 'unavailable'))
})

test('a command with less time than the one before it is refused in time', () => {
  const { submit, turn, begin, partitions, now } = node()
  const before = [1, 2].map(() => submit(a, (store) => void store.postpone(), 1))
  const { name, asker, answers } = begin(() => 'ran', 1)
  partitions.submit(new Command(asker, 0, 0, name, true, now.monotonicMs + 100), now)
  turn(70)
  expect([before.flat(), answers]).toEqual([[], ['unavailable']])
})

test('50,000 commands wait in a partition. The next one is refused at once, and the room is there again later', () => {
  const { submit, turn } = node()
  for (let round = 0; round < 2; round++) {
    let isLate = false
    const script = (store: PartitionStore) => (isLate ? 'ran' : void store.postpone())
    const waiting = Array.from({ length: 50_001 }, (_, i) => submit(a, script, 1 + (i >> 10)))
    turn(100)
    expect([waiting.flat().length, waiting.pop()]).toEqual([1, ['unavailable']])
    isLate = true
    turn(500)
    expect(waiting.filter(([answer]) => answer === 'ok ran').length).toBe(50_000)
  }
})

test('a full queue stays full after a look, and after a command has waited in another partition', () => {
  const { submit, turn } = node()
  for (let i = 0; i < 50_000; i++) submit(a, (store) => void store.postpone(), 1)
  let postponements = 1
  const elsewhere = submit(b, (store) => (postponements-- > 0 ? void store.postpone() : 'ran'), 2)
  turn(100)
  expect([elsewhere, submit(a, () => 'ran', 1)]).toEqual([['ok ran'], ['unavailable']])
})

test('commands that wait keep their places when later ones have used up the memory', () => {
  const { begin, partitions, now, turn } = node()
  const waiting = [1, ...Array(8).fill(10 << 20)].map((length) => {
    const { name, asker, answers } = begin((store) => void store.postpone(), 1, length)
    partitions.submit(new Command(asker, 0, 0, name, true, now.monotonicMs + 10_000), now)
    return answers
  })
  turn(30)
  expect(waiting).toEqual([...Array(8).fill([]), ['unavailable']])
})

test('only 1,000 transactions wait for a lock, because they get it one after another', () => {
  const { transact, turn } = node()
  const answers = Array.from({ length: 1100 }, () => transact([a, b], (store) => void write(store, a, 'x')))
  turn(20)
  expect(answers.flat().filter((answer) => answer === 'unavailable').length).toBe(99)
})

test('a transaction moves to its largest collection', () => {
  const { transact, turn, store, homes } = node()
  store.partitions = 4
  const lists = new PagedLists(4)
  const list = bytes('\u0000list')
  const key = Buffer.from(lists.keyOf(list)).toString('latin1')
  transact([key], (view) => void lists.over(view).putSync(list, Buffer.alloc(5000)))
  turn(10)
  const tokenAt = (home: number) => Uint8Array.of(home, 1)
  const run = (view: PartitionStore) => `${write(view, c, 'x') > 0} ${lists.read(view, list)!.value.length}`
  const answers = transact([key, c], run, { token: tokenAt(2), tokenAt })
  turn(100)
  expect([answers, homes.slice(1)]).toEqual([['ok true 5000'], [2, 2, 0]])
})

test.each([
  ['a key', bytes('a'), '85800401010061'],
  ['all keys', everyKey, '858004010000'],
])('an early lock on %s keeps its bytes', (_, key, hex) => {
  const lock = { home: 5, limitMs: 1, isEarly: true }
  const stored = Buffer.from(hex, 'hex')
  expect([Buffer.from(writeLock({ ...lock, keys: [key] })), readLock(stored)]).toEqual([stored, lock])
})
