import { expect, test } from 'vitest'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import { SummedRun } from './summed-run.js'

const deadline = { atMs: 9, refuses: () => false } as unknown as Deadline

/** Answers the first commands with `replies`, and the others with 1. */
function outcomeOf(count: number, replies: string[] = []) {
  const waiting: ((reply: Uint8Array) => void)[] = []
  const outcome = { reply: '', started: 0, withDeadline: 0, inFlight: 0, next: 0 }
  const run = new SummedRun(new Uint8Array(1), deadline, {
    commands: Array(count).fill(new Uint8Array(1)),
    start(_, answered, given) {
      outcome.started++
      outcome.withDeadline += Number(given === deadline)
      outcome.inFlight = Math.max(outcome.inFlight, waiting.push(answered))
    },
    end: (reply) => (outcome.reply += Buffer.from(reply).toString().trim()),
  })
  run.next = { start: () => outcome.next++ } as never
  run.start()
  while (waiting.length > 0) waiting.shift()!(Buffer.from(`${replies.shift() ?? ':1'}\r\n`))
  return outcome
}

test('the counts are added, with a limited number of commands in flight', () => {
  expect(outcomeOf(600, [':0'])).toEqual({ reply: ':599', started: 600, withDeadline: 256, inFlight: 256, next: 1 })
})

test.each([
  [['-TRYAGAIN a', ':0', '-TRYAGAIN b'], '-TRYAGAIN a'],
  [['-TRYAGAIN a', '-UNCERTAIN b', '-TRYAGAIN c'], '-UNCERTAIN b'],
  [[':0', '-TRYAGAIN a', ':1'], '-UNCERTAIN The command may have run for some of its keys, and not for others.'],
])('%j give %s', (replies, reply) => {
  expect(outcomeOf(3, replies)).toMatchObject({ reply, next: 1 })
})

test('no command starts after an error', () => {
  expect(outcomeOf(600, [':1', '-TRYAGAIN a']).started).toBe(257)
})
