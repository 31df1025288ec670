import { expect, test } from 'vitest'
import { type CoreEvent, delaysOf, tailCauses } from './tail-causes.js'

const request = (dueMs: number, answeredMs: number, sentMs = dueMs) => ({ dueMs, sentMs, answeredMs })
/** One for each millisecond. Without a stack, each is in another function, as when requests are served. */
const samples = (fromMs: number, toMs: number, thread: CoreEvent['thread'], stack?: string[]): CoreEvent[] =>
  Array.from({ length: toMs - fromMs }, (_, i) => ({
    kind: 'sample',
    atMs: fromMs + i + 1,
    thread,
    stack: stack ?? [`JS:*f${i} file:///a.js`],
  }))
const asleepIn = (call: string): CoreEvent[] => [
  { kind: 'sleep', atMs: 10, thread: 'main', stack: ['schedule', call] },
  ...samples(10, 30, 'worker'),
  { kind: 'wake', atMs: 30, thread: 'foreign', stack: [] },
]

function causesOf(delay: CoreEvent[], ...requests: ReturnType<typeof request>[]) {
  const events = [...samples(0, 10, 'main'), ...delay, ...samples(30, 100, 'main')]
  return tailCauses([request(1, 2), ...requests], delaysOf(events)).map(({ cause, requests }) => [cause, requests])
}

test.for<[string, CoreEvent[]]>([
  ['worker', samples(10, 30, 'worker')],
  ['other process', samples(10, 30, 'foreign')],
  ['garbage collection', samples(10, 30, 'main', ['asm_exc_page_fault', 'v8::internal::Heap::CollectGarbage'])],
  ['page fault', samples(10, 30, 'main', ['asm_exc_page_fault'])],
  ['timer', samples(10, 30, 'main', ['node::Environment::RunTimers'])],
  ['long turn', samples(10, 30, 'main', ['JS:*grow file:///index.js'])],
  ['host', []],
  ['blocking call', asleepIn('__x64_sys_fdatasync')],
  ['waiting for the stand-ins', asleepIn('__x64_sys_epoll_pwait')],
  ['queue', samples(10, 30, 'main')],
])('%s is the cause for a request during the delay, and for one in the queue behind it', ([cause, delay]) => {
  expect(causesOf(delay, request(10, 32), request(33, 45))).toEqual([[cause, 2]])
})

test('a delay does not count after a fast request, nor for one that was sent late', () => {
  expect(causesOf(samples(10, 30, 'worker'), request(10, 32, 29), request(50, 51), request(60, 80))).toEqual([
    ['sender', 1],
    ['queue', 1],
  ])
})
