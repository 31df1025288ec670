import { describe, expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import type { CommitOutcome } from '../journal/strong-deps.js'
import type { StrongNode } from '../journal/strong-node.js'
import { writeStep } from '../journal/transaction-format.js'
import { type Asker, Command } from './command.js'
import { CommandRouter } from './command-router.js'

/** Creates two routers: member 1 forwards commands to member 2. Messages wait until the test delivers them. */
function pair() {
  const now = { monotonicMs: 1000, wallMs: 0 }
  const ran: string[] = []
  const replied: string[] = []
  const commands: Uint8Array[] = []
  const responses: Uint8Array[] = []
  const network = { hasRoom: true }
  const leader = { serves: true, hasLease: true, done: [] as number[], reply: '' }
  const strong = {
    begin: () => (leader.serves ? {} : undefined),
    hasLease: () => leader.hasLease,
    end: (id: number) => leader.done.push(id),
    endNow: () => false,
    readNow: () => ({}),
    view: { partition: 5, writtenBytes: 0 },
    abort: () => {},
    appliedTime: () => 7,
  } as unknown as StrongNode
  const make = (self: number, boot = 1) =>
    new CommandRouter(
      self,
      boot,
      strong,
      (_, command) => {
        ran.push(Buffer.from(command).toString())
        return leader.reply === '' ? command : Buffer.from(leader.reply)
      },
      now,
      {
        sendCommands: (_, body) => network.hasRoom && commands.push(body.slice()) > 0,
        sendResponses: (_, body) => network.hasRoom && responses.push(body.slice()) > 0,
      },
    )
  const server = make(2)
  let client = make(1)
  for (const router of [client, server]) router.adopt(() => 2)
  const readerOf = (body: Uint8Array) => {
    const reader = new ByteReader()
    reader.reset(body)
    return reader
  }
  const asker: Asker = { answered: (_, outcome, reply) => replied.push(`${outcome} ${Buffer.from(reply)}`) }
  return {
    now,
    view: strong.view as { writtenBytes: number },
    network,
    leader,
    ran,
    replied,
    asker,
    submit(command: string | Uint8Array, writes = true, isStep = false, from = asker) {
      client.submit(new Command(from, 0, 5, Buffer.from(command), writes, now.monotonicMs + 1000, isStep), now)
    },
    get router() {
      return client
    },
    send(command: string, writes = true) {
      this.submit(command, writes)
      this.turn()
    },
    /** Runs a command locally through `beginHere`. Returns false if that is not possible. */
    runHere(command: string) {
      const encoded = { bytes: Buffer.from(`<${command}>`), start: 1, end: command.length + 1 }
      return client.beginHere(5, now) !== undefined && client.endHere(asker, 0, encoded, true, 1000) === 'ran'
    },
    readsNow: () => client.readNow(5, new Uint8Array(1), 0, 1, now) !== undefined,
    /** Sets the leader that member 1 knows. */
    adopt(number: number) {
      client.adopt(() => number)
    },
    /** Reports the commit outcome of the commands that member 1 has run. */
    end(response: CommitOutcome) {
      for (const id of leader.done.splice(0)) client.answered(id, response)
    },
    /** Drops the commands in flight between the members, and reports the disconnect. */
    disconnect(hasLeft = true) {
      commands.length = 0
      client.disconnected(2, hasLeft)
    },
    /** Restarts member 1, whose new process numbers its commands from 1 again. */
    restart() {
      client = make(1, 2)
      client.adopt(() => 2)
    },
    turn() {
      client.tick(now)
      client.flush()
    },
    /** Delivers one message with commands. */
    arrive() {
      server.onCommands(1, readerOf(commands.shift()!), now)
    },
    /** Commits the commands that have run, and delivers all responses. */
    answer() {
      for (const id of leader.done.splice(0)) server.answered(id, 'ok')
      server.flush()
      for (const body of responses.splice(0)) client.onResponses(2, readerOf(body), now)
    },
    get isSending() {
      return commands.length > 0
    },
  }
}

test('a leader runs no command while its large uncommitted writes exceed half of the limit', () => {
  const of = pair()
  of.adopt(1)
  of.router.waitingBytesMax = 4 << 16
  for (const [bytes, count] of [
    [(1 << 16) - 1, 5],
    [1 << 16, 3],
    [1 << 16, 3],
  ] as const) {
    of.view.writtenBytes = bytes
    expect(Array.from({ length: 5 }, () => of.runHere('a')).filter(Boolean)).toHaveLength(count)
    of.end('ok')
  }
  expect(of.router.held.replyBytes).toBe(0)
})

test('commands run in the order in which they were sent, also if the leader refuses the first ones', () => {
  const of = pair()
  of.leader.serves = false
  of.send('a')
  of.send('b')
  of.arrive()
  of.leader.serves = true
  of.arrive()
  of.send('c')
  for (let i = 0; i < 10; i++) {
    of.answer()
    of.now.monotonicMs += 20
    of.turn()
    while (of.isSending) of.arrive()
  }
  expect(of.ran).toEqual(['a', 'b', 'c'])
  expect(of.replied).toEqual(['ok a', 'ok b', 'ok c'])
})

test('a read that was lost with the connection does not overtake a write that was refused before', () => {
  const of = pair()
  of.leader.serves = false
  of.send('write')
  of.send('read', false)
  of.arrive()
  of.answer()
  of.disconnect()
  of.leader.serves = true
  of.now.monotonicMs += 20
  of.turn()
  of.arrive()
  expect(of.ran).toEqual(['write', 'read'])
})

test('a read that was lost with the connection is not sent again after a write that may have run', () => {
  const of = pair()
  of.submit('before', false)
  of.submit('write')
  of.submit('after', false)
  of.turn()
  of.arrive()
  expect(of.ran.splice(0)).toEqual(['before', 'write', 'after'])
  of.disconnect()
  expect(of.replied.sort()).toEqual(['unavailable ', 'uncertain '])
  of.turn()
  of.arrive()
  expect(of.ran).toEqual(['after'])
})

test('the same holds for two askers of one client, and not for another client', () => {
  const of = pair()
  of.submit('before', false, false, { ...of.asker, client: 1 })
  of.submit('other', false, false, { ...of.asker, client: 2 })
  of.submit('write', true, false, { ...of.asker, client: 1 })
  of.turn()
  of.disconnect()
  expect(of.replied.sort()).toEqual(['unavailable ', 'uncertain '])
})

test('a write that was lost with the connection is uncertain; one that has never left waits for the next leader', () => {
  const of = pair()
  of.send('lost')
  of.disconnect()
  expect(of.replied.splice(0)).toEqual(['uncertain '])
  of.send('a')
  of.send('b')
  of.disconnect(false)
  of.adopt(1)
  of.turn()
  expect(of.replied).toEqual([])
  expect(of.ran).toEqual(['a', 'b'])
})

test('no command outlives its deadline', () => {
  const of = pair()
  of.send('write')
  of.send('read', false)
  of.now.monotonicMs += 999
  of.turn()
  expect(of.replied).toEqual([])
  of.now.monotonicMs += 20
  of.turn()
  expect(of.replied.splice(0)).toEqual(['uncertain ', 'unavailable '])
  while (of.isSending) of.arrive()
  of.answer()
  expect(of.replied).toEqual([])
  // The partition has no leader.
  of.adopt(0)
  of.send('waits')
  of.now.monotonicMs += 1000
  of.turn()
  expect(of.replied).toEqual(['unavailable '])
})

test('a command whose reply is too long to be passed on has no effect, and goes to a worker thread', () => {
  const of = pair()
  const started: unknown[] = []
  Object.assign(of.router, { submitLarge: (command: unknown) => started.push(command) })
  of.leader.reply = 'x'.repeat(13 << 20)
  of.send('read', false)
  of.send('write')
  of.arrive()
  of.arrive()
  expect(of.leader.done).toEqual([])
  of.answer()
  of.turn()
  expect([of.replied, started.length]).toEqual([[], 1])
})

test('an answer to a command of an earlier process answers no other one', () => {
  const of = pair()
  of.send('old')
  of.arrive()
  of.restart()
  of.send('new')
  of.answer()
  expect(of.replied).toEqual([])
  of.arrive()
  of.answer()
  expect(of.replied).toEqual(['ok new'])
})

test('a step of a transaction does not run at a leader without a majority: it would have no outcome', () => {
  const of = pair()
  of.leader.hasLease = false
  const step = writeStep({ kind: 'forget' }, [])
  of.submit(step, true, true)
  of.send('command')
  of.arrive()
  of.answer()
  expect(of.replied.splice(0)).toEqual(['ok command'])
  of.adopt(1)
  of.turn()
  expect(of.replied).toEqual([])
  of.now.monotonicMs += 1000
  of.turn()
  expect(of.replied).toEqual(['unavailable '])
})

test('a command runs at once at its leader, and no later one overtakes it if another node leads then', () => {
  const of = pair()
  of.adopt(1)
  of.submit('a')
  of.submit('b')
  expect(of.ran.splice(0)).toEqual(['a', 'b'])
  of.adopt(2)
  of.send('c')
  expect(of.isSending).toBe(false)
  of.end('elsewhere')
  of.now.monotonicMs += 20
  of.turn()
  while (of.isSending) of.arrive()
  expect(of.ran).toEqual(['a', 'b', 'c'])
})

test('a command that has run where it was parsed keeps its reply, or runs again in its order at the next leader', () => {
  const of = pair()
  expect(of.runHere('not led here')).toBe(false)
  of.adopt(1)
  expect(of.runHere('a')).toBe(true)
  of.end('ok')
  expect(of.replied.splice(0)).toEqual(['ok '])
  of.runHere('b')
  of.submit('c')
  of.runHere('d')
  of.adopt(2)
  of.send('e')
  expect(of.isSending).toBe(false)
  of.end('elsewhere')
  of.adopt(1)
  expect(of.runHere('would overtake')).toBe(false)
  of.adopt(2)
  of.turn()
  while (of.isSending) of.arrive()
  of.answer()
  expect(of.replied).toEqual(['ok b', 'ok c', 'ok d', 'ok e'])
})

test.each([
  ['ok', ['10 ok ', '20 ok ']],
  ['uncertain', ['10 uncertain ', '20 uncertain ']],
  ['elsewhere', ['10 ok a', '11 ok b', '12 ok c', '20 ok d']],
] as const)('a group gets one outcome, unless it is split for the next leader: %s', (outcome, expected) => {
  const of = pair()
  const answers: string[] = []
  const asker: Asker = { answered: (slot, result, reply) => answers.push(`${slot} ${result} ${Buffer.from(reply)}`) }
  const group = { count: 3, split: () => ['a', 'b', 'c'].map((each) => Buffer.from(each)) }
  of.adopt(1)
  of.router.beginHere(5, of.now)
  expect(of.router.endGroupHere(asker, 10, group, 1000)).toBe('ran')
  of.router.beginHere(5, of.now)
  of.router.endHere(asker, 20, { bytes: Buffer.from('d'), start: 0, end: 1 }, true, 1000)
  of.end(outcome)
  of.adopt(2)
  of.turn()
  while (of.isSending) of.arrive()
  of.answer()
  expect(answers).toEqual(expected)
  expect(Object.values(of.router.held).filter(Boolean)).toEqual([])
})

test('long writes that wait here for a majority do not stop other commands', () => {
  const of = pair()
  of.adopt(1)
  const long = 'x'.repeat(8 << 20)
  for (let i = 0; i < 10; i++) expect(of.runHere(long)).toBe(true)
})

test('commands and answers for which there is no room are sent later, in order, or go to the next leader', () => {
  const of = pair()
  of.send('a')
  of.network.hasRoom = false
  of.send('b')
  of.send('c')
  of.arrive()
  of.answer()
  expect(of.replied).toEqual([])
  of.network.hasRoom = true
  of.answer()
  expect(of.replied).toEqual(['ok a'])
  of.now.monotonicMs += 20
  of.send('d')
  of.arrive()
  of.answer()
  expect(of.replied).toEqual(['ok a', 'ok b', 'ok c', 'ok d'])
  of.network.hasRoom = false
  of.send('e')
  of.adopt(1)
  of.turn()
  expect(of.ran).toEqual(['a', 'b', 'c', 'd', 'e'])
})

test('while too many bytes of commands wait, others are refused at once', () => {
  const of = pair()
  of.adopt(0)
  const long = 'x'.repeat(10 << 20)
  for (let i = 0; i < 60; i++) of.submit(long)
  expect(of.replied.length).toBeGreaterThan(0)
  expect(new Set(of.replied.splice(0))).toEqual(new Set(['unavailable ']))
  of.now.monotonicMs += 1000
  of.turn()
  of.replied.length = 0
  of.submit('next')
  expect(of.replied).toEqual([])
})

test('a message with commands has a bounded length, and one that is too long for any waits for a worker thread', () => {
  const of = pair()
  const long = 'x'.repeat(600 << 10)
  for (const end of 'abc') of.submit(long + end)
  of.submit('x'.repeat(16 << 20))
  of.turn()
  expect(of.replied).toEqual([])
  of.arrive()
  expect(of.ran.map((command) => command.at(-1))).toEqual(['a', 'b'])
  of.turn()
  of.arrive()
  expect(of.ran.map((command) => command.at(-1))).toEqual(['a', 'b', 'c'])
})

test('a read is not answered at once while earlier commands wait, or are at another leader', () => {
  const of = pair()
  expect(of.readsNow()).toBe(true)
  of.submit('a')
  expect(of.readsNow()).toBe(false)
  of.turn()
  of.adopt(1)
  expect(of.readsNow()).toBe(false)
  of.arrive()
  of.answer()
  expect(of.readsNow()).toBe(true)
})

/** A `pair` that shares the reads which begin with `get`. Replies are recorded with their client. */
function sharingPair() {
  const of = pair()
  const shared: number[] = []
  of.router.sharedReads.policy = {
    accepts: ({ bytes }) => Buffer.from(bytes).includes('get'),
    onShared: (_command, _reply, count) => shared.push(count),
  }
  return Object.assign(of, {
    shared,
    /** Submits the commands of one client. Those that begin with `set` write. */
    from(client: number, ...commands: string[]) {
      const answered: Asker['answered'] = (_, outcome, reply) =>
        of.replied.push(`${client} ${outcome} ${Buffer.from(reply)}`.trimEnd())
      for (const command of commands) of.submit(command, command.startsWith('set'), false, { client, answered })
    },
    /** Makes one round trip, in which the leader replies `reply`, and returns the commands that it has run. */
    roundTrip(reply: string) {
      of.leader.reply = reply
      of.turn()
      while (of.isSending) of.arrive()
      of.answer()
      return of.ran.splice(0)
    },
  })
}

describe('shared reads', () => {
  test('identical reads share a command that has not left, and later ones share the next', () => {
    const of = sharingPair()
    of.from(1, 'get a', 'get a')
    of.from(2, 'get a')
    of.turn()
    for (const client of [2, 3, 0, 0]) of.from(client, 'get a')
    expect(of.roundTrip('old')).toEqual(['get a'])
    expect(of.replied.splice(0)).toEqual(['1 ok old', '1 ok old', '2 ok old'])
    of.from(4, 'get a')
    expect(of.roundTrip('new')).toEqual(['get a'])
    expect(of.replied).toEqual(['2 ok new', '3 ok new', '0 ok new', '0 ok new', '4 ok new'])
    expect([of.shared, of.router.sharedReads.count, of.router.held.commandBytes]).toEqual([[2, 4], 6, 0])
  })

  test.each([
    ['another key', ['get a'], ['get b']],
    ['a read that the policy rejects', ['random a'], ['random a']],
    ['a write', ['set get'], ['set get']],
    ['a read after a write of its client', ['get a'], ['set a', 'get a']],
    ['a read after another read of its client', ['get a'], ['get b', 'get a']],
    ['reads before a write of their client', ['get a'], ['get a', 'get a', 'set a']],
    ['a read that may wait behind a write of the other client', ['set b', 'get a'], ['get a']],
    ['a read after a write, both behind a read of their client', ['get a', 'set a', 'get a'], []],
  ])('not shared, and in order: %s', (_, first, second) => {
    const of = sharingPair()
    of.from(1, ...first)
    of.from(2, ...second)
    expect(of.roundTrip('x')).toEqual([...first, ...second])
    expect([of.replied.length, of.shared]).toEqual([first.length + second.length, []])
  })

  test('a write of one client leaves the reads of others shared, and no longer matters once it is answered', () => {
    const of = sharingPair()
    for (const client of [1, 2, 3]) of.from(client, 'get a')
    of.from(2, 'set a')
    expect(of.roundTrip('x')).toEqual(['get a', 'get a', 'set a'])
    for (const client of [1, 2, 3]) of.from(client, 'get a')
    expect(of.roundTrip('x')).toEqual(['get a'])
  })

  test('a read that is sent again is still too old for those that came after its first departure', () => {
    const of = sharingPair()
    of.from(1, 'get a')
    of.turn()
    of.from(2, 'get a')
    of.disconnect()
    of.roundTrip('old')
    of.roundTrip('new')
    expect(of.replied).toEqual(['1 ok old', '2 ok new'])
  })

  test('each read has its own deadline, and a failure is not shared', () => {
    const of = sharingPair()
    of.from(1, 'get a')
    const answered: Asker['answered'] = (_, outcome) => of.replied.push(`hasty ${outcome}`)
    of.router.submit(new Command({ answered }, 0, 5, Buffer.from('get a'), false, of.now.monotonicMs + 100), of.now)
    of.now.monotonicMs += 500
    of.from(2, 'get a')
    of.turn()
    expect(of.replied.splice(0)).toEqual(['hasty unavailable'])
    of.now.monotonicMs += 500
    of.roundTrip('x')
    expect(of.replied).toEqual(['1 unavailable', '2 ok x'])
  })

  test('a long transaction extends the deadlines of waiting reads too', () => {
    const of = sharingPair()
    for (const client of [1, 2]) of.from(client, 'get a')
    of.router.extend(new Set([5]), 1000)
    of.now.monotonicMs += 1500
    of.roundTrip('x')
    expect(of.replied).toEqual(['1 ok x', '2 ok x'])
  })

  test('when this node becomes the leader, waiting reads run before later commands', () => {
    const of = sharingPair()
    of.from(1, 'get a')
    of.turn()
    of.from(2, 'get a')
    of.adopt(1)
    of.disconnect()
    of.turn()
    expect(of.runHere('set a')).toBe(true)
    expect(of.ran).toEqual(['get a', 'get a'])
  })

  test('reads do not wait for one that runs in a worker thread', () => {
    const of = sharingPair()
    const started: unknown[] = []
    Object.assign(of.router, { submitLarge: (command: unknown) => started.push(command) })
    for (const client of [1, 2]) of.from(client, `get ${'x'.repeat(13 << 20)}`)
    for (let i = 0; i < 4; i++) {
      of.turn()
      of.now.monotonicMs += 20
    }
    expect(started.length).toBe(2)
  })

  test('waiting reads count towards the memory limit', () => {
    const of = sharingPair()
    const write = Buffer.alloc(1 << 20)
    for (let i = 0; i < 511; i++) of.router.submit(new Command(of.asker, 0, 5, write, true, 5000), of.now)
    for (let i = 0; i < 4; i++) of.submit(`get ${'x'.repeat(1 << 18)}`, false)
    expect(of.replied).toEqual(['unavailable '])
  })
})
