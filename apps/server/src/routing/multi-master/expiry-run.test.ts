import type { KeyResult } from '@caskade/cluster/internal'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { Effects } from '../../keyspace/effects.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Deadline } from '../request/request-timeouts.js'
import { type ExpiryDeps, ExpiryRun } from './expiry-run.js'
import { FetchedKey } from './fetched-store.js'
import type { MultiMasterWrite } from './multi-master.js'

const key = Buffer.from('k')
const context = new Uint8Array()
const values = [{ value: Buffer.from('\0v'), timestampMs: 1, expiresAt: 0 }]
const found: KeyResult = { status: 'ok', values, version: 4, timestampMs: 1, context }
const failure = (code: string) => ({ status: 'error', code: `CASKADE_${code}`, message: code }) as KeyResult
const [usual, small, single] = [
  { n: 3, r: 2, w: 2 },
  { n: 3, r: 1, w: 1 },
  { n: 1, r: 1, w: 1 },
]

/** A change of expiry with a timeout of 1000 ms. The test plays the leader and the replicas. */
class Rig {
  readonly runtime = new SimulatedRuntime()
  isAvailable = true
  isPrompt = true
  knowsTime = true
  /** Whether the command deletes the key, as an expiry in the past does. */
  deletes = false
  readonly #steps: string[] = []
  #answer: (result: never) => void = () => {}

  start(quorums: object): Promise<string> {
    const { runtime } = this
    const steps = this.#steps
    const awaits = (step: string, answer: (result: never) => void): void => {
      steps.push(step)
      this.#answer = answer
    }
    const promised = (step: string) =>
      new Promise((resolve, reject) => awaits(step, (result) => (result ? reject(result) : resolve(undefined))))
    const conditionalWrites = {
      seemAvailable: () => this.isAvailable,
      seemPrompt: () => this.isPrompt,
      run: (_: unknown, deadlineMs: number) => promised(`leader for ${deadlineMs - runtime.nowMs()} ms`),
    }
    const multiMaster = {
      clock: { isKnown: this.knowsTime, hasExpired() {}, writeNeedsPeer: () => true, ready: () => promised('time') },
      submitRead: (...parameters: unknown[]) => awaits('read', parameters.at(-1) as never),
      submitWrite: (_: unknown, __: unknown, { value, condition }: MultiMasterWrite, ___: number, done: never) =>
        awaits(value ? `write ${JSON.stringify(condition)}` : 'delete', done),
    }
    const deadline = { atMs: runtime.nowMs() + 1000, refuses: () => false } as unknown as Deadline
    const deps = { runtime, conditionalWrites, multiMaster, effects: new Effects(), observer: () => ({}) }
    const bucket = { replication: { ...quorums, resolution: { rule: 'lww' } } } as MultiMasterBucket
    const run = new ExpiryRun(
      deps as unknown as ExpiryDeps,
      new FetchedKey(bucket, key),
      {
        access: 'rewrite',
        body: (store) => (this.deletes ? store.deleteSync(key) : store.putSync(key, key, { expiresAt: 9 })) === 0,
        succeeded: () => steps.push('ok'),
        failed: (error) => steps.push((error as RequestError).code ?? String(error)),
        asConditional: () => ({ usesVersions: true, replied: () => steps.push('ok at leader') }) as never,
      },
      deadline,
    )
    run.next = { start: () => steps.push('next') } as never
    run.start()
    return this.after(0)
  }

  /** Answers the latest step. For the leader and the clock, an answer is an error, and none is a success. */
  answer(result?: KeyResult | Error, ms = 0): Promise<string> {
    this.#answer(result as never)
    return this.after(ms)
  }

  async after(ms: number): Promise<string> {
    await this.runtime.advance(ms)
    return this.#steps.splice(0).join(', ')
  }
}

const rewrite = 'write {"ifVersion":4}'
const error = (code: string) => new RequestError(`CASKADE_${code}` as never, code)

test.each([
  [usual, {}, 'leader for 1000 ms'],
  [usual, { isAvailable: false, isPrompt: false }, 'leader for 1000 ms'],
  [small, {}, 'leader for 500 ms'],
  [small, { isAvailable: false }, 'read'],
  [small, { isPrompt: false }, 'read'],
  [single, {}, 'leader for 500 ms'],
  [single, { isAvailable: false }, 'read'],
])('a change of expiry with %j and %j begins with: %s', async (quorums, fields, first) => {
  expect(await Object.assign(new Rig(), fields).start(quorums)).toBe(first)
})

test.each([
  [usual, undefined, 'ok at leader, next'],
  [usual, error('UNAVAILABLE'), 'CASKADE_UNAVAILABLE, next'],
  [small, error('UNAVAILABLE'), 'read'],
  [small, error('UNCERTAIN'), 'CASKADE_UNCERTAIN, next'],
  [small, new Error('a bug'), 'Error: a bug, next'],
])("with %j, the leader's outcome %s leads to: %s", async (quorums, outcome, steps) => {
  const rig = new Rig()
  await rig.start(quorums)
  expect(await rig.answer(outcome)).toBe(steps)
})

test.each([
  [false, 'CASKADE_BAD_REQUEST, next'],
  [true, 'delete'],
])('a key whose siblings the leader has found can only be deleted (deletes: %s)', async (deletes, steps) => {
  const rig = Object.assign(new Rig(), { deletes })
  await rig.start(usual)
  expect([await rig.answer(error('BAD_REQUEST')), await rig.answer(found)]).toEqual(['read', steps])
})

test('a refused plain write goes to the leader once, and is then repeated', async () => {
  const rig = Object.assign(new Rig(), { isPrompt: false })
  await rig.start(small)
  const steps = []
  for (const answer of [found, failure('CONDITION'), error('UNAVAILABLE'), found]) steps.push(await rig.answer(answer))
  expect(steps).toEqual([rewrite, 'leader for 500 ms', 'read', rewrite])
  expect([await rig.answer(failure('CONDITION'), 2), await rig.answer(found), await rig.answer(found)]).toEqual([
    'read',
    rewrite,
    'ok, next',
  ])
})

test.each([
  ['CONDITION', 'read'],
  ['TOO_MANY_SIBLINGS', 'read'],
  ['UNCERTAIN', 'CASKADE_UNCERTAIN, next'],
])('without a leader, a plain write that fails with %s leads to: %s', async (code, steps) => {
  const rig = Object.assign(new Rig(), { isAvailable: false })
  await rig.start(small)
  expect([await rig.answer(found), await rig.answer(failure(code), 2)]).toEqual([rewrite, steps])
})

test.each([
  [undefined, 'read'],
  [error('UNAVAILABLE'), 'CASKADE_UNAVAILABLE, next'],
])('a plain change of expiry waits for the time, and after %s goes on with: %s', async (outcome, steps) => {
  const rig = Object.assign(new Rig(), { isAvailable: false, knowsTime: false })
  expect([await rig.start(small), await rig.answer(outcome)]).toEqual(['time', steps])
})
