import type { CommandStore } from '@caskade/cluster'
import { SinglePartition } from '@caskade/cluster/testing'
import { isHiddenKey, MemoryStore, type Store, versionOf } from '@caskade/engine'
import { openInline, PowerCutStorage, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { CommandArguments } from '../../../keyspace/command-arguments.js'
import { encodeDump, encodeLength, encodeString } from '../../../rdb/rdb-writer.js'
import { RandomCollectionCommands } from '../../../testing/random-collection-commands.js'
import { type CommandArgs, RandomCommands } from '../../../testing/random-commands.js'
import { collectionDeps } from '../../collections/collection-deps.js'
import { type Command, keyIndexes } from '../../command.js'
import type { CommandContext } from '../../command-context.js'
import { lockedKeys, mayUseOtherKeys } from '../../command-request.js'
import { ReplyError } from '../../record-type.js'
import { ReplyWriter } from '../../reply-writer.js'
import { RespCounters } from '../../statistics/resp-counters.js'
import { CommandTable } from '../command-table.js'

const table = new CommandTable()
/** The Redis commands that have keys, excluding scripts and Caskade's own commands. */
const keyCommands = table.numbered.filter(
  ({ runOnKeys, script, group }) => runOnKeys !== undefined && script === undefined && group !== 'caskade',
)
const names = keyCommands.map(({ fullName }) => fullName).sort()

function argumentsOf(words: CommandArgs): CommandArguments {
  const args = new CommandArguments()
  const parts = words.map((word) => Buffer.from(word as string))
  args.bytes = Buffer.concat(parts)
  for (const { length } of parts) {
    const start = args.count === 0 ? 0 : args.end(args.count - 1)
    args.add(start, start + length)
  }
  return args
}

interface Call {
  command: Command
  args: CommandArguments
}

/** Valid arguments for blocking commands, which return immediately in this test. */
const waiting: Record<string, string> = {
  blmove: 'l1 l2 left right 0',
  blmpop: '0 1 l1 left',
  bzmpop: '0 1 z1 min',
}

const dumpedList = encodeDump('list', [encodeLength(1), encodeString(Buffer.from('a'))])

/** Generates random calls of every command with keys, each with a valid argument count. */
class RandomCalls {
  readonly #commands: RandomCommands
  readonly #ofCollections: RandomCollectionCommands

  constructor(seed: number) {
    this.#commands = new RandomCommands(new SeededRandom(seed))
    this.#ofCollections = new RandomCollectionCommands(this.#commands.random)
  }

  next(): Call {
    const { random } = this.#commands
    for (;;) {
      const words = random.chance(0.7)
        ? random.pick([this.#commands, this.#ofCollections]).next()
        : this.#plain(random.pick(keyCommands))
      const args = argumentsOf(words)
      const parent = table.find(args.bytes, args.start(0), args.end(0))
      const command =
        args.count > 1 ? (parent?.children?.find(args.bytes, args.start(1), args.end(1)) ?? parent) : parent
      if (command?.runOnKeys === undefined) continue
      const { arity } = command
      if (arity > 0 ? args.count !== arity : args.count < -arity) continue
      if (keyIndexes(command, args).every((index) => args.length(index) > 0)) return { command, args }
    }
  }

  /** Builds generic arguments for any command, including those that `RandomCommands` does not generate. */
  #plain(command: Command): CommandArgs {
    const { random } = this.#commands
    const words: CommandArgs = command.fullName.split('|')
    if (command.name === 'restore') return [...words, this.#commands.key(), '5000', dumpedList, 'replace']
    if (command.fullName in waiting) return [...words, ...waiting[command.fullName]!.split(' ')]
    const count = Math.abs(command.arity) + (command.arity < 0 ? 2 * random.below(2) : 0)
    while (words.length < count) words.push(random.pick(['0', '1', '5']))
    for (const index of keyIndexes(command, argumentsOf(words))) words[index] = this.#commands.key()
    return words
  }
}

/** Formats a call's arguments for failure messages. */
const shown = ({ args }: Call) => Array.from({ length: args.count }, (_, i) => args.text(i).slice(0, 50)).join(' ')

class Subject {
  readonly counters = new RespCounters()
  readonly #out = new ReplyWriter(1 << 26)
  readonly #random = new SeededRandom(1)

  run({ command, args }: Call, store: CommandStore, clock: () => number): string {
    const random = () => this.#random.below(2 ** 30) / 2 ** 30
    const newId = () => Buffer.from(Array.from({ length: 8 }, () => this.#random.below(256)))
    const collections = {
      ...collectionDeps(random, undefined as never, 0),
      newId,
      admit() {},
      admitRedo: () => true,
      reportGarbage() {},
    }
    const context = {
      store,
      clock,
      time: { offsetMs: 0 },
      now: clock(),
      valueBytesMax: 1 << 17,
      counters: this.counters,
      collections,
    }
    this.#out.clear()
    try {
      command.runOnKeys!({ ...context, scripts: undefined as never } satisfies CommandContext, args, this.#out)
    } catch (error) {
      if (error instanceof RangeError || error instanceof ReplyError) return `-${error.message}`
      throw error
    }
    return this.#out.bytes.toString('latin1', 0, this.#out.length)
  }
}

test('a command over keys uses those that its table entry names, and does not read one that it only overwrites', () => {
  const store = new MemoryStore()
  const touched = new Set<string>()
  const read = new Set<string>()
  const touch = (bytes: Uint8Array, start = 0, end = bytes.length) => {
    const key = Buffer.from(bytes.subarray(start, end)).toString('latin1')
    // Ignore internal keys, because the lock on a collection's key also covers its B-tree pages.
    if (!isHiddenKey(bytes, start, end)) touched.add(key)
    return key
  }
  const recording: CommandStore = {
    borrow: (source, start, end) => {
      read.add(touch(source, start, end))
      return store.borrow(source, start, end)
    },
    getEntry: (key) => {
      read.add(touch(key))
      return store.getEntry(key)
    },
    putFrom: (...all) => {
      touch(all[0], all[1], all[2])
      return store.putFrom(...all)
    },
    putSync: (key, value, options) => {
      touch(key)
      return store.putSync(key, value, options)
    },
    deleteFrom: (source, start, end) => {
      touch(source, start, end)
      return store.deleteFrom(source, start, end)
    },
    deleteSync: (key) => {
      touch(key)
      return store.deleteSync(key)
    },
    atomic: (apply) => store.atomic(apply),
  }
  const calls = new RandomCalls(1)
  const subject = new Subject()
  const seen = new Set<string>()
  const overwriting = new Set<string>()
  for (let i = 0; i < 15_000; i++) {
    const call = calls.next()
    if (mayUseOtherKeys({ ...call, database: 0 }) || keyIndexes(call.command, call.args).length === 0) continue
    const locked = lockedKeys([{ ...call, database: 0 }])
    const keys = new Set(locked.map(({ key }) => Buffer.from(key).toString('latin1')))
    const notRead = locked.flatMap(({ key, isRead }) => (isRead ? [] : [Buffer.from(key).toString('latin1')]))
    touched.clear()
    read.clear()
    subject.run(call, recording, Date.now)
    for (const key of notRead) {
      expect(read, shown(call)).not.toContain(key)
      overwriting.add(call.command.fullName)
    }
    expect(
      [...touched].filter((key) => !keys.has(key)),
      shown(call),
    ).toEqual([])
    if (touched.size === keys.size) seen.add(call.command.fullName)
  }
  expect([...seen].sort()).toEqual(names)
  expect([...overwriting].sort()).toEqual(['mset', 'psetex', 'rename', 'set', 'setex'])
})

describe('a command over keys in a strong partition', () => {
  const stores: Record<string, (clock: () => number) => Promise<Store>> = {
    memory: async (clock) => new MemoryStore({ clock }),
    lsm: (clock) => openInline(new PowerCutStorage({ mapped: true }), { clock }),
  }

  test.each(Object.entries(stores))('gives the same replies as at the store (%s)', async (_, open) => {
    let nowMs = Date.UTC(2030, 0)
    const clock = () => nowMs
    const store = new MemoryStore({ clock })
    const records = await open(clock)
    const partition = new SinglePartition(records, clock)
    const [direct, atLeader] = [new Subject(), new Subject()]
    const calls = new RandomCalls(2)
    const { random } = new RandomCommands(new SeededRandom(3))
    const ran = new Set<string>()
    for (let i = 0; i < 15_000; i++) {
      const call = calls.next()
      const { command, args } = call
      const keys = keyIndexes(command, args).map((index) => args.view(index))
      const versions = (from: CommandStore) => keys.map((key) => versionOf(from.borrow(key, 0, key.length)))
      const before = versions(store)
      const expected = direct.run(call, store, clock)
      const changed = versions(store).map((after, at) => after !== before[at])
      partition.run((view) => {
        const seen = versions(view)
        expect(
          atLeader.run(call, view, () => view.nowMs),
          shown(call),
        ).toBe(expected)
        // Running at a partition leader must change the versions of the same keys as running directly on an
        // unreplicated store, because WATCH and conditional writes compare versions.
        expect(
          versions(view).map((after, at) => after !== seen[at]),
          shown(call),
        ).toEqual(changed)
      })
      if (!expected.startsWith('-')) ran.add(command.fullName)
      if (random.chance(0.3)) partition.endTurn()
      nowMs += random.below(3) === 0 ? random.below(2000) : 1
    }
    partition.endTurn()
    expect([...ran].sort()).toEqual(names)
    expect(atLeader.counters).toEqual(direct.counters)
    const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1')
    const content = (from: Store) =>
      Array.from(from.scan(), ({ key, value, expiresAt, tag }) => [text(key), text(value), expiresAt, tag])
    expect(content(records)).toEqual(content(store))
    await records.close()
  })

  test('a record lives as long as the command says, also if the clock was put back before', () => {
    let nowMs = Date.UTC(2030, 0)
    const partition = new SinglePartition(new MemoryStore({ clock: () => nowMs }), () => nowMs)
    const subject = new Subject()
    const run = (...words: string[]) => {
      let reply = ''
      const args = argumentsOf(words)
      const command = table.findText(words[0]!)!
      partition.run((view) => {
        reply = subject.run({ command, args }, view, () => view.nowMs)
      })
      partition.endTurn()
      return reply
    }
    run('SET', 'a', '1')
    nowMs -= 5000
    run('SET', 'a', '2', 'PX', '1000')
    expect(run('GET', 'a')).toBe('$1\r\n2\r\n')
    expect(run('PTTL', 'a')).toBe(':1000\r\n')
    nowMs += 6000
    expect(run('GET', 'a')).toBe('$-1\r\n')
  })
})
