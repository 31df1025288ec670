import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { runPostedJob } from '../job-run.js'
import { resultOf } from './job-runner.js'
import { WorkerPool } from './worker-pool.js'

const script = new URL('../job-worker.js', import.meta.url)
const job = { type: 'verify', tables: [], segments: [] }
const smallJob = { ...job, bytes: 0 }
const nothing = { files: 0, bytes: 0, records: 0, errors: [], unusable: [] }

/** This test runs in a child process, because a failure would abort the process. */
test('a store can be closed while its threads start, run a job, or end', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-close-'))
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--input-type=module',
      '-e',
      `
      const { openStore } = await import(${JSON.stringify(new URL('../index.js', import.meta.url).href)})
      for (let i = 0; i < 12; i++) {
        const store = await openStore(${JSON.stringify(join(directory, 'store'))})
        store.putSync(Buffer.from('key' + i), Buffer.alloc(100_000))
        store.flush().catch(() => {})
        store.compactRange().catch(() => {})
        await new Promise((resolve) => setTimeout(resolve, 8 * i))
        await store.close()
      }
      console.log('closed')
      `,
    ])
    expect(stdout).toBe('closed\n')
  } finally {
    await rm(directory, { recursive: true })
  }
})

test('a thread without work ends, and the next job starts another', async () => {
  const pool = new WorkerPool(script, runPostedJob, 10)
  const runner = pool.runner('background', 'auto')
  for (let round = 0; round < 2; round++) {
    const result = resultOf(runner, job)
    expect(pool.size).toBe(1)
    expect(await result).toEqual(nothing)
    while (pool.size > 0) await setTimeout(10)
  }
  await runner.stop()
})

test('in a server a thread without work stays, and does not keep the process alive', async () => {
  const from = (path: string) => JSON.stringify(new URL(path, import.meta.url).href)
  const program = `
    import { dedicateProcess } from ${from('../tools/dedicated-process.js')}
    import { resultOf } from ${from('./job-runner.js')}
    import { WorkerPool } from ${from('./worker-pool.js')}
    dedicateProcess()
    const pool = new WorkerPool(new URL(${from(script.href)}), undefined, 1)
    await resultOf(pool.runner('background', 'auto'), ${JSON.stringify(job)})
    // A timer of the pool would come before this one.
    setTimeout(() => console.log(String(pool.size)), 20)`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  expect(stdout).toBe('1\n')
})

test('many stores share a few threads, and each gets its answers in order', async () => {
  const pool = new WorkerPool(script, runPostedJob, 1000)
  const runners = Array.from({ length: 50 }, () => pool.runner('writers', 'auto'))
  const completions = runners.map(async (runner) => {
    const order: number[] = []
    await Promise.all([0, 1, 2].map((i) => resultOf(runner, job).then(() => order.push(i))))
    return order
  })
  expect(pool.size).toBeLessThanOrEqual(2)
  for (const order of await Promise.all(completions)) expect(order).toEqual([0, 1, 2])
  await Promise.all(runners.map((runner) => runner.stop()))
})

test('a small job needs no thread, and is answered without the event loop too', async () => {
  const pool = new WorkerPool(script, runPostedJob)
  const runner = pool.runner('writers', 'auto')
  expect(await resultOf(runner, smallJob)).toEqual(nothing)
  let completed = false
  runner.run(smallJob, () => {
    completed = true
  })
  expect([runner.busy, completed]).toEqual([true, false])
  runner.pump()
  expect([runner.busy, completed, pool.size]).toEqual([false, true, 0])
  await runner.stop()
})

test('a caller that blocks its thread gets the answer of its own job, and no other', async () => {
  const pool = new WorkerPool(script, runPostedJob)
  const [mine, other] = [pool.runner('writers', 'auto'), pool.runner('writers', 'auto')]
  const completed: string[] = []
  other.run(job, () => completed.push('other'))
  mine.run(job, () => completed.push('mine'))
  while (mine.busy) mine.wait(10_000)
  expect(completed).toEqual(['mine'])
  while (other.busy) await setTimeout(5)
  expect(completed).toEqual(['mine', 'other'])
  await Promise.all([mine.stop(), other.stop()])
})

test('stopping answers every job, running or queued, and leaves the threads to others', async () => {
  const pool = new WorkerPool(script, runPostedJob)
  const [stopped, other] = [pool.runner('writers', 'auto'), pool.runner('writers', 'auto')]
  const results = Array.from({ length: 5 }, () => resultOf(stopped, job))
  const outcomes = Promise.allSettled(results)
  await stopped.stop()
  for (const outcome of await outcomes)
    expect(outcome).toMatchObject({ status: 'rejected', reason: { code: 'CASKADE_ABORTED' } })
  for (const outcome of await Promise.allSettled([resultOf(stopped, job), resultOf(stopped, job)]))
    expect(outcome).toMatchObject({ status: 'rejected', reason: { code: 'CASKADE_ABORTED' } })
  expect(await resultOf(other, job)).toEqual(nothing)
  await other.stop()
})

/** This test runs in a child process, where nothing else keeps the event loop alive. */
test('a thread that dies fails its job, and the process goes on', async () => {
  const thread = `
    import { workerData } from 'node:worker_threads'
    workerData.port.once('message', () => process.exit())
  `
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    `
    const { WorkerPool } = await import(${JSON.stringify(new URL('./worker-pool.js', import.meta.url).href)})
    const pool = new WorkerPool(new URL(${JSON.stringify(`data:text/javascript,${encodeURIComponent(thread)}`)}))
    const error = await new Promise((resolve) => pool.runner('writers', 'auto').run({ type: 'any' }, resolve))
    console.log(error.code)
    `,
  ])
  expect(stdout).toBe('CASKADE_ABORTED\n')
})

test('a process that exits cancels the running job, and waits until its thread has left it', async () => {
  const thread = `
    import { writeSync } from 'node:fs'
    import { workerData } from 'node:worker_threads'
    workerData.port.once('message', ({ stopping }) => {
      while (Atomics.load(stopping, 0) === 0);
      writeSync(1, 'left')
      workerData.port.postMessage({})
    })
  `
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    `
    const { WorkerPool } = await import(${JSON.stringify(new URL('./worker-pool.js', import.meta.url).href)})
    const pool = new WorkerPool(new URL(${JSON.stringify(`data:text/javascript,${encodeURIComponent(thread)}`)}))
    pool.runner('writers', 'auto').run({ type: 'any' }, () => {})
    process.exit()
    `,
  ])
  expect(stdout).toBe('left')
})
