import { expect, test, vi } from 'vitest'
import { CaskadeError } from '../errors/errors.js'
import { SimulatedRuntime } from '../testing/simulated-runtime.js'
import { type Pace, type TaskRound, Tasks } from './tasks.js'

function scheduler() {
  const runtime = new SimulatedRuntime()
  const tasks = new Tasks(runtime)
  /** Adds a task that works forever, in steps of 5 ms. Its progress is the time that it has worked. */
  const endless = (name: string, pace: Pace, isWanted = () => true) => {
    const run = async (round: TaskRound) => {
      for (; ; await round.pause()) {
        runtime.work(5)
        round.done += 5
      }
    }
    const task = tasks.add({ name, pace, isWanted, run })
    task.wake()
    return task
  }
  return { runtime, tasks, endless, worked: (name: string) => tasks.status(name).done }
}

test.each([1, 2, 5])('%i tasks take the share together, in equal parts', async (count) => {
  const { runtime, tasks, endless, worked } = scheduler()
  tasks.share = () => 0.25
  const names = Array.from({ length: count }, (_, i) => `task ${i}`)
  for (const name of names) endless(name, 'shared')
  await runtime.advance(10_000)
  for (const name of names) expect(Math.abs(worked(name) - 2500 / count)).toBeLessThanOrEqual(10)
})

test('work that somebody waits for has no limit, and lets timers through', async () => {
  const { runtime, endless, worked } = scheduler()
  endless('urgent', 'full')
  await runtime.advance(1000)
  expect([worked('urgent'), runtime.nowMs()]).toEqual([1000, 1000])
})

test('slow work takes 1 %, and waking it ends its rest', async () => {
  const { runtime, endless, worked } = scheduler()
  const task = endless('slow', 'slow')
  await runtime.advance(490_000)
  expect(worked('slow')).toBe(5000)
  task.wake()
  await runtime.advance(100)
  expect(worked('slow')).toBeGreaterThan(5000)
})

test('a task that ends with the process waits for a timer that does not hold it, also when it has all the time', async () => {
  const { runtime, tasks } = scheduler()
  tasks.share = () => 1
  let steps = 0
  const run = async (round: TaskRound) => {
    vi.spyOn(tasks.runtime, 'after').mockImplementation((_ms, task, holdsProcess) => {
      if (holdsProcess) task()
      return () => {}
    })
    for (const name of ['sleep', 'nextTurn'] as const) vi.spyOn(runtime, name).mockResolvedValue()
    while (++steps < 10) await round.pause()
  }
  tasks.add({ name: 'collector', endsWithProcess: true, run }).wake()
  await runtime.advance(1000)
  expect(steps).toBe(1)
})

test.each(['not wanted', 'stopped', 'closed'])(
  'a task that is %s ends at its next pause, without an error',
  async (how) => {
    const { runtime, tasks, endless, worked } = scheduler()
    let isWanted = true
    const task = endless('task', 'shared', () => isWanted)
    await runtime.advance(100)
    expect(tasks.status('task').state).toBe('running')
    const done = worked('task')
    if (how === 'stopped') task.stop()
    else if (how === 'closed') tasks.close()
    else isWanted = false
    task.wake()
    await runtime.advance(10_000)
    expect(tasks.status('task')).toEqual({ name: 'task', state: 'idle', done, total: 0, succeededAt: 0, failures: 0 })
  },
)

test('a failure is reported once, shown, and tried again until it passes', async () => {
  const { runtime, tasks } = scheduler()
  const beganAt = runtime.wallMs()
  const reported: string[] = []
  let isFull = true
  const run = async () => {
    if (isFull) throw new CaskadeError('CASKADE_DISK_FULL', 'full')
  }
  tasks.add({ name: 'task', run, onError: ({ message }) => reported.push(message) }).wake()
  await runtime.advance(2500)
  const lastError = { at: beganAt + 2000, code: 'CASKADE_DISK_FULL', message: 'full' }
  expect(tasks.status('task')).toMatchObject({ state: 'failing', failures: 3, succeededAt: 0, lastError })
  isFull = false
  await runtime.advance(10_000)
  expect(tasks.status('task')).toMatchObject({ state: 'idle', failures: 3, succeededAt: beganAt + 3000, lastError })
  expect(reported).toEqual(['full'])
})

test('rounds do not overlap, and waking is neither lost nor put off by more waking', async () => {
  const { runtime, tasks } = scheduler()
  const began: number[] = []
  const run = () => {
    began.push(runtime.nowMs())
    return runtime.sleep(50)
  }
  const task = tasks.add({ name: 'task', everyMs: () => 1000, run })
  for (const atMs of [0, 60, 110, 120]) runtime.after(atMs, () => task.wake(100))
  await runtime.advance(2000)
  expect(began).toEqual([100, 250, 1300])
})

test('the caller of a single round gets its error', async () => {
  const { tasks } = scheduler()
  await expect(tasks.runOnce('once', 'full', () => Promise.reject(new Error('no')))).rejects.toThrow('no')
  expect(tasks.status('once')).toMatchObject({ state: 'failing', failures: 1 })
})
