import { CaskadeError } from '@caskade/engine'
import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { expectNothingHeld } from '../../testing/held-check.js'
import { scriptedLeader } from '../../testing/scripted-node.js'
import { ByteRange } from '../../wire/byte-range.js'
import { Command, noBytes, overheadBytes } from '../commands/command.js'
import { CommandRouter } from '../commands/command-router.js'
import { sumHeld } from '../journal/held.js'
import { Transactions } from './transactions.js'

/** Member 1 leads partition 1, member 2 leads partition 2, and partition 3 has no leader. A command of one byte is postponed. */
function setUp() {
  const { node, now } = scriptedLeader()
  const sink = { sendCommands: () => true, sendResponses: () => true }
  const router = new CommandRouter(
    1,
    1,
    node,
    (store, command) => {
      if (command.length === 1) store.postpone()
      return command
    },
    now,
    sink,
  )
  router.adopt((partition) => partition % 3)
  const transactions = new Transactions({
    self: 1,
    boot: 1,
    router,
    strong: node,
    partitions: 4,
    partitionOf: (key, start) => key[start]!,
    runner: undefined,
    list: () => {},
    announce: () => {},
    now,
  })
  const asker = { answered: () => {} }
  const submit = (partition: number, bytes: number): Command => {
    const command = new Command(asker, 0, partition, new Uint8Array(bytes), true, now.monotonicMs + 100)
    router.submit(command, now)
    return command
  }
  const keys = [{ key: Uint8Array.of(2), isRead: true }]
  const transact = (): void =>
    transactions.submit(
      { asker, place: 0, keys, hasOtherKeys: true, command: noBytes, writes: true, deadlineMs: 200 },
      now,
    )
  return { node, router, transactions, now, submit, transact }
}

function expectBroken(action: () => void, rule: string): void {
  expect(action).toThrow(rule)
  expect(takeBrokenInvariants().map((error) => error.rule)).toEqual([rule])
}

test('a router counts its running, blocked, forwarded and queued commands, until they are answered', () => {
  const { router, now, submit } = setUp()
  submit(1, 2)
  submit(1, 1)
  submit(2, 4)
  submit(3, 8)
  router.tick(now)
  expect(sumHeld([router.held])).toEqual({
    commandBytes: 4 * overheadBytes + 15,
    commandsInFlight: 3,
    replySlots: 1,
    replyBytes: overheadBytes + 2,
    blockedCommands: 1,
    blockedBytes: 1,
    forwardedCommands: 1,
    queuedCommands: 1,
  })
  router.answered(0, 'ok')
  router.tick({ ...now, monotonicMs: 200 })
  expect(sumHeld([router.held])).toEqual({})
})

test('a command that the journal refuses holds no reply slot', () => {
  const { node, router, submit } = setUp()
  vi.spyOn(node, 'end').mockImplementationOnce(() => {
    node.abort()
    throw new CaskadeError('CASKADE_DISK_FULL', 'no space')
  })
  submit(1, 2)
  expect(sumHeld([router.held])).toEqual({})
  submit(1, 2)
  expect(router.held.replySlots).toBe(1)
})

test('a coordinator counts a transaction and its step, until it is answered', () => {
  const { router, transactions, now, transact } = setUp()
  transact()
  expect(sumHeld([transactions.held])).toEqual({ transactions: 1, transactionBytes: 300, transactionSteps: 1 })
  router.tick({ ...now, monotonicMs: 200 })
  transactions.tick(now)
  expect(sumHeld([transactions.held, router.held])).toEqual({})
})

test('a node stops before it gives a command a second outcome', () => {
  const { router, submit } = setUp()
  const command = submit(1, 2)
  router.answered(0, 'ok')
  expectBroken(() => router.answered(0, 'ok'), 'the command in reply slot 0 must get only one outcome')
  expectBroken(
    () => router.finish(command, 'ok', new ByteRange(), 0),
    'partition 1: a command must be in flight before it ends',
  )
})

test('a node stops before it releases more memory than its commands have', () => {
  const { router, submit } = setUp()
  submit(1, 2).end++
  expectBroken(
    () => router.answered(0, 'ok'),
    `an answered command's ${overheadBytes + 3} bytes must not exceed the ${overheadBytes + 2} bytes of all unanswered commands`,
  )
})

test('a node stops before it answers a transaction twice', () => {
  const { transactions, transact } = setUp()
  const send = vi.spyOn(transactions.steps, 'send').mockImplementation(() => {})
  transact()
  const answer = (): void => send.mock.calls[0]![3]('uncertain', noBytes, 0)
  answer()
  expectBroken(answer, 'a transaction must be answered only once')
})

test('the check of the test clusters waits for what is released in time, and names what is not', () => {
  const clock = { nowMs: 0 }
  const slow = {
    get held() {
      return sumHeld([{ locks: clock.nowMs % 100 < 30 ? 2 : 0 }])
    },
  }
  const step = (): void => {
    clock.nowMs += 10
  }
  const check = (ms: number): void => expectNothingHeld([{ held: {} }, slow], clock, ms, step)
  check(30)
  clock.nowMs = 100
  expect(() => check(20)).toThrow('member 2 still holds {"locks":2} after 20 quiet ms')
})
