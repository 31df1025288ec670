import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { nodeFlags } from '../../node-flags.js'
import { lacksV8Flag } from './v8-flags.js'

const preamble = `
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { getHeapSpaceStatistics } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { prepareServerProcess } from './server-process.js'

const MiB = 2 ** 20
const anonymousMiB = () => /RssAnon:\\s+(\\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))[1] / 1024
async function settled(measure, most) {
  for (let i = 0; i < 600 && measure() > most; i++) await delay(50)
  return measure()
}
`

/**
 * Runs a program, and returns the number that it prints. V8's memory reducer is off, so no GC starts by itself while
 * the program waits.
 */
async function printedBy(program: string, env = {}): Promise<number> {
  const args = [...nodeFlags, '--expose-gc', '--no-memory-reducer', '--input-type=module', '-e', preamble + program]
  const options = { cwd: import.meta.dirname, env: { ...process.env, ...env } }
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options)
  expect(stderr).toBe('')
  return JSON.parse(stdout)
}

const { header } = process.report.getReport() as { header: object }

describe.runIf('glibcVersionRuntime' in header)('with glibc', () => {
  test('a server under memory pressure gives back dead buffers that lie between live ones', async () => {
    const program = `
      prepareServerProcess(256 * MiB)
      const before = anonymousMiB()
      globalThis.buffers = Array.from({ length: 5000 }, () => Buffer.alloc(32 << 10, 1))
      gc()
      for (let i = 0; i < buffers.length; i++) if (i % 20 !== 0) buffers[i] = undefined
      console.log(await settled(() => anonymousMiB() - before, 40))`
    expect(await printedBy(program)).toBeLessThanOrEqual(40)
  })

  test('large blocks go back at once in a server, but a library and an operator keep their malloc', async () => {
    const keptMiB = `
      Buffer.alloc(30 * MiB)
      gc(), gc()
      const before = anonymousMiB()
      void (() => Buffer.alloc(24 * MiB, 1))()
      gc(), gc()
      console.log(anonymousMiB() - before)`
    const inServer = `prepareServerProcess(256 * MiB); ${keptMiB}`
    expect(await printedBy(inServer)).toBeLessThan(8)
    expect(await printedBy(keptMiB)).toBeGreaterThan(16)
    const own = { MALLOC_MMAP_THRESHOLD_: '30000000', MALLOC_TRIM_THRESHOLD_: '90000000' }
    expect(await printedBy(inServer, own)).toBeGreaterThan(16)
  })
})

test.each([
  ['a large one at once', 256, 1e9],
  ['a small one when it is idle', 8192, 100],
])('a background thread lets go of the shared buffer of its job: %s', async (_, limitMiB, idleMs) => {
  const program = `
    prepareServerProcess(${limitMiB} * MiB)
    const engine = import.meta.resolve('@caskade/engine')
    const { WorkerPool } = await import(new URL('jobs/worker-pool.js', engine))
    const runner = new WorkerPool(new URL('job-worker.js', engine), undefined, ${idleMs}).runner('writers', 'auto')
    const job = () => ({ type: 'remove', manifest: 'server-process.js', files: [], cells: new Uint8Array(new SharedArrayBuffer(32 * MiB)) })
    await new Promise((resolve, reject) => runner.run(job(), (error) => (error ? reject(error) : resolve())))
    console.log(await settled(() => (gc(), process.memoryUsage().arrayBuffers / MiB), 16))`
  expect(await printedBy(program)).toBeLessThanOrEqual(16)
})

describe('the young generation', () => {
  /** Returns the MiB of a semi-space after a load that makes it grow, during which workers start. */
  const semiSpaceMiB = (setup: string): Promise<number> =>
    printedBy(`
      ${setup}
      const survivors = []
      for (let i = 0; i < 4000; i++) {
        survivors[i % 100] = Array.from({ length: 500 }, (_, at) => ({ at }))
        await (i % 1000 === 500 ? once(new Worker('', { eval: true, execArgv: [] }), 'exit') : new Promise(setImmediate))
      }
      const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')
      console.log((space.space_used_size + space.space_available_size) / MiB)`)

  test.each([
    ['also after the start of a worker', ''],
    ['whatever the version of V8', `Object.defineProperty(process.versions, 'v8', { value: '99.0.0' })`],
    ['even if the check for the flag cannot run', `process.execPath += '-removed'`],
  ])('stays small under a small limit, %s', async (_, setup) => {
    expect(await semiSpaceMiB(`${setup}; prepareServerProcess(256 * MiB)`)).toBeLessThanOrEqual(8)
  })

  test('grows with ample memory', async () => {
    expect(await semiSpaceMiB('prepareServerProcess(8192 * MiB)')).toBeGreaterThan(8)
  })
})

test.each([
  ['--semi-space-growth-factor=1', false],
  ['--semi-space-growth=1', true],
  ['--no-such-flag', true],
])('lacksV8Flag(%s) is %s', (flag, isLacking) => {
  expect(lacksV8Flag(flag)).toBe(isLacking)
})

test('lacksV8Flag is false, and does not throw, if the permission model forbids child processes', async () => {
  const program = `console.log(require('./v8-flags.js').lacksV8Flag('--no-such-flag') ? 'lacks' : 'has')`
  const args = ['--permission', '--allow-fs-read=*', '-e', program]
  expect((await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })).stdout).toBe('has\n')
})
