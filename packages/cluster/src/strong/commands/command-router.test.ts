import { expect, test } from 'vitest'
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
    network,
    leader,
    ran,
    replied,
    asker,
    submit(command: string | Uint8Array, writes = true, isStep = false, from = asker) {
      client.submit(new Command(from, 0, 5, Buffer.from(command), writes, now.monotonicMs + 1000, isStep), now)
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

test('a command whose reply is too long to be passed on has no effect', () => {
  const of = pair()
  of.leader.reply = 'x'.repeat(13 << 20)
  of.send('read', false)
  of.send('write')
  of.arrive()
  of.arrive()
  expect(of.leader.done).toEqual([])
  of.answer()
  expect(of.replied).toEqual(['too long ', 'too long '])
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

test('a message with commands has a bounded length, and one that is too long for any ends at once', () => {
  const of = pair()
  const long = 'x'.repeat(600 << 10)
  for (const end of 'abc') of.submit(long + end)
  of.submit('x'.repeat(16 << 20))
  of.turn()
  expect(of.replied).toEqual(['too long '])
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
