import { getEventListeners } from 'node:events'
import { CaskadeError } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KeyTurns } from './key-turns.js'

const settled = () => new Promise(setImmediate)

/** Calls are named by letters. `log` gets the name of each that may run, or its name and error. */
function rig() {
  const sleepers: (() => void)[] = []
  const turns = new KeyTurns(() => new Promise((resolve) => sleepers.push(resolve)))
  const calls = new Map<string, ReturnType<KeyTurns['begin']>>()
  const log: string[] = []
  return {
    turns,
    sleepers,
    begin: (name: string, key: string | Uint8Array = 'key') => calls.set(name, turns.begin(key)),
    wait(name: string, signal?: AbortSignal, timeoutMs?: number) {
      if (!calls.has(name)) this.begin(name)
      const waiting = turns.wait(calls.get(name)!, signal, timeoutMs)
      if (waiting === undefined) log.push(name)
      waiting?.then(
        () => log.push(name),
        (error) => log.push(`${name}:${error.message}`),
      )
    },
    end: (name: string, error?: unknown) => turns.end(calls.get(name)!, error),
    async tick(count: number) {
      for (let i = 0; i < count; i++) {
        for (const wake of sleepers.splice(0)) wake()
        await settled()
      }
    },
    started: () => settled().then(() => log.splice(0).join(' ')),
  }
}

test('the calls for one key run in their order, and those for other keys at once', async () => {
  const r = rig()
  r.begin('a', 'é')
  r.begin('b', Buffer.from('é'))
  r.begin('c', 'é')
  for (const name of 'abcx') r.wait(name)
  expect([await r.started(), r.sleepers.length]).toEqual(['a x', 1])
  for (const [ended, next] of ['ab', 'bc', 'c', 'x']) {
    expect(r.turns.isIdle).toBe(false)
    r.end(ended!)
    expect(await r.started()).toBe(next ?? '')
  }
  await r.tick(1)
  expect([r.turns.isIdle, r.sleepers.length]).toEqual([true, 0])
})

test('a single call holds its turn, and one that began behind another takes it if it is free by then', async () => {
  const r = rig()
  r.wait('x')
  expect(r.turns.isIdle).toBe(false)
  r.end('x')
  expect(r.turns.isIdle).toBe(true)
  for (const name of 'ab') r.begin(name)
  r.end('a')
  for (const name of 'bc') r.wait(name)
  expect(await r.started()).toBe('x b')
  r.end('b')
  expect(await r.started()).toBe('c')
})

test('keys with the same hash have separate turns', async () => {
  const r = rig()
  for (const [name, key] of Object.entries({ a: 'Aa', x: 'BB', b: 'Aa', y: 'BB' })) r.begin(name, key)
  for (const name of 'axby') r.wait(name)
  expect(await r.started()).toBe('a x')
  r.end('x')
  expect(await r.started()).toBe('y')
})

test('a queue that has not moved for a second starts its next call, and then moves on at full speed', async () => {
  const r = rig()
  for (const name of 'abcd') r.wait(name)
  await r.tick(10)
  expect(await r.started()).toBe('a')
  await r.tick(1)
  expect(await r.started()).toBe('b')
  await r.tick(9)
  r.end('b')
  expect(await r.started()).toBe('c')
  // The end of a call that was passed is a move, but starts no other.
  await r.tick(9)
  r.end('a')
  await r.tick(9)
  expect(await r.started()).toBe('')
  await r.tick(1)
  expect(await r.started()).toBe('d')
})

test('calls that never had the turn do not keep a stalled queue waiting', async () => {
  const r = rig()
  for (const name of 'ab') r.wait(name)
  await r.tick(10)
  r.begin('x')
  r.end('x')
  await r.tick(1)
  expect(await r.started()).toBe('a b')
})

test('the retries of a holder are no move, and a call that was passed retries without a turn', async () => {
  const r = rig()
  for (const name of 'abc') r.wait(name)
  await r.tick(10)
  r.wait('a')
  await r.tick(1)
  r.wait('a')
  expect(await r.started()).toBe('a a b a')
  for (const name of 'bc') r.end(name)
  for (const name of 'ad') r.wait(name)
  expect((await r.started()).split(' ').sort()).toEqual(['a', 'c', 'd'])
})

test('a signal ends the calls that wait, with one listener for all', async () => {
  const r = rig()
  const [stop, other] = [new AbortController(), new AbortController()]
  for (const name of 'abcde') r.wait(name, name === 'd' ? other.signal : stop.signal)
  r.end('a')
  expect([await r.started(), getEventListeners(stop.signal, 'abort').length]).toEqual(['a b', 1])
  stop.abort(new Error('stop'))
  expect(await r.started()).toBe('c:stop e:stop')
  expect(() => r.wait('f', stop.signal)).toThrow('stop')
  r.end('c')
  expect(await r.started()).toBe('')
  r.end('b')
  expect(await r.started()).toBe('d')
  expect([stop, other].flatMap(({ signal }) => getEventListeners(signal, 'abort'))).toEqual([])
})

test('when a call finds the database unavailable, the waiters whose timeout has passed fail too', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(5)
  onTestFinished(() => now.mockRestore())
  const r = rig()
  for (const [name, timeoutMs] of Object.entries({ a: 100, b: 100, c: 100, d: 101, e: 100, f: undefined }))
    r.wait(name, undefined, timeoutMs)
  now.mockReturnValue(105)
  r.end('a', new CaskadeError('CASKADE_UNCERTAIN', 'lost'))
  expect(await r.started()).toBe('a b')
  r.end('b', new CaskadeError('CASKADE_UNAVAILABLE', 'down'))
  expect(await r.started()).toBe('c:down e:down d')
})
