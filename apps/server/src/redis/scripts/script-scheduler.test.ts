import { describe, expect, test, vi } from 'vitest'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { postponed } from '../command.js'
import { ScriptScheduler } from './script-scheduler.js'

/**
 * Simulates 5 ms event loop turns, in which each command is retried until it ends. A command is given as the durations
 * of its scripts.
 */
function simulate(commands: number[][]) {
  let now = 0
  let attempts = 0
  let endTurn = () => {}
  const scheduler = new ScriptScheduler({
    monotonic: () => now,
    cpuMs: () => now,
    afterTurn: (callback) => (endTurn = callback),
    firstAttemptMs: () => 50,
    limitMs: () => 200,
  })
  const succeeds = (command: number, neededMs: number) => {
    const args = new CommandArguments()
    args.bytes = Buffer.of(command)
    args.add(0, 1)
    try {
      scheduler.run(commands[command]!, args, () => {
        attempts++
        for (const end = now + neededMs; now++ < end;) scheduler.check()
      })
      return true
    } catch (error) {
      if (error instanceof RangeError) return false
      throw error
    }
  }
  const ended = new Map<number, boolean[]>()
  let longestTurnMs = 0
  let firstTurn: number[] | undefined
  for (; ended.size < commands.length && now < 1e6; now += 5) {
    const start = now
    for (const [command, scripts] of commands.entries()) {
      const run = () => scripts.map((neededMs) => succeeds(command, neededMs))
      try {
        if (!ended.has(command)) ended.set(command, scripts.length === 1 ? run() : scheduler.runExec(run))
      } catch (error) {
        if (error !== postponed) throw error
      }
    }
    longestTurnMs = Math.max(longestTurnMs, now - start)
    firstTurn ??= [...ended.keys()]
    endTurn()
  }
  return { ended, longestTurnMs, firstTurn, attempts }
}

const endless = Number.POSITIVE_INFINITY

test.each([
  ['endless scripts', [endless], false],
  ['scripts that need a second attempt', [150], true],
  ['scripts that end in their first attempt', [40], true],
  ['transactions with 100 endless scripts', Array(100).fill(endless), false],
])('15 %s never hold a node for as long as a lease lasts', (_, scripts, succeeds) => {
  const { ended, longestTurnMs } = simulate(Array(15).fill(scripts))
  expect(longestTurnMs).toBeLessThan(300)
  expect([...ended.values()].map(([first]) => first)).toEqual(Array(15).fill(succeeds))
})

test('a short script runs in its first turn, also behind many endless ones', () => {
  expect(simulate([...Array(15).fill([endless]), [1]]).firstTurn).toEqual([15])
})

test('in a burst of short scripts none is stopped', () => {
  expect(simulate(Array.from({ length: 200 }, () => [4])).attempts).toBe(200)
})

test('the time in which the process does not run is given back to a script, but not for ever', () => {
  let now = 0
  let ranMs = 0
  const scheduler = new ScriptScheduler({
    monotonic: () => now,
    cpuMs: () => ranMs,
    afterTurn: () => {},
    firstAttemptMs: () => 50,
    limitMs: () => 200,
  })
  const step = (waitedMs: number) => {
    now += waitedMs + 1
    ranMs++
    scheduler.check()
  }
  scheduler.runExec(() => scheduler.run({}, new CommandArguments(), () => [0, 500, 0, 0].forEach(step)))
  expect(ranMs).toBe(4)

  const start = now
  const starved = () => {
    for (;;) step(99)
  }
  expect(() => scheduler.runOnce(starved)).toThrow('did not finish within')
  expect(now - start).toBeLessThan(1000)
})

test('the scripts that are compiled in one turn share the time limit', () => {
  let now = 0
  let endTurn = () => {}
  const scheduler = new ScriptScheduler({
    monotonic: () => now,
    cpuMs: () => now,
    afterTurn: (callback) => (endTurn = callback),
    firstAttemptMs: () => 50,
    limitMs: () => 200,
  })
  const compile = () =>
    scheduler.runOnce(() => {
      for (const end = now + 150; now++ < end;) scheduler.check()
    })
  compile()
  for (let i = 0; i < 20; i++) expect(compile).toThrow(RangeError)
  expect(now).toBeLessThan(300)
  endTurn()
  expect(compile).not.toThrow()
})

describe.each([30, 60, 10_000])('a stall of %i ms', (stallMs) => {
  function machine() {
    const clocks = { now: 0, cpuMs: 0 }
    const scheduler = new ScriptScheduler({
      monotonic: () => clocks.now,
      cpuMs: () => clocks.cpuMs,
      afterTurn: () => {},
      firstAttemptMs: () => 50,
      limitMs: () => 200,
    })
    const pass = (ms: number, cpuMs = ms) => {
      clocks.now += ms
      clocks.cpuMs += cpuMs
    }
    const work = () => {
      pass(5)
      scheduler.check()
    }
    const run = (attempt: () => void) => scheduler.run({}, new CommandArguments(), attempt)
    const exec = (count: number, attempt: (i: number) => void) =>
      scheduler.runExec(() => {
        for (let i = 0; i < count; i++) run(() => attempt(i))
      })
    return { clocks, scheduler, pass, work, run, exec }
  }

  test('makes later scripts wait for the next turn, and stops none', () => {
    const { pass, work, run } = machine()
    const attempt = vi.fn(work)
    run(() => pass(stallMs, 0))
    expect(() => {
      for (;;) run(attempt)
    }).toThrow()
    expect(attempt.mock.results.filter(({ type }) => type === 'throw')).toEqual([])
  })

  test('leaves time for compiling', () => {
    const { scheduler, pass, work } = machine()
    scheduler.runOnce(() => pass(stallMs, 0))
    expect(() => scheduler.runOnce(work)).not.toThrow()
  })

  test('in each short script of an EXEC does not end it', () => {
    const { pass, work, exec } = machine()
    expect(() => exec(100, (i) => (i < 99 ? pass(stallMs, 0.1) : work()))).not.toThrow()
  })

  test('in which other threads run does not end an EXEC of short scripts', () => {
    const { pass, exec } = machine()
    expect(() => exec(100, (i) => pass(i === 0 ? stallMs : 0.1))).not.toThrow()
  })

  test('does not let an EXEC of short scripts go on without end', () => {
    const { clocks, pass, exec } = machine()
    expect(() => exec(1e5, (i) => pass(i === 0 ? stallMs : 0.1, 0.1))).toThrow('did not finish within')
    expect(clocks.now - stallMs).toBeLessThan(210)
  })

  test('in each step of an endless script leaves room for a short one', () => {
    const { scheduler, pass, run } = machine()
    const starved = () => {
      for (; ; scheduler.check()) pass(stallMs, 1)
    }
    expect(() => run(starved)).toThrow()
    expect(() => run(() => pass(0.1))).not.toThrow()
  })
})
