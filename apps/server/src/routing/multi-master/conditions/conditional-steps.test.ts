import type { Asker } from '@caskade/cluster'
import { type KeyResult, type PartitionStore, respondsLater } from '@caskade/cluster/internal'
import { CaskadeError, valueTag } from '@caskade/engine'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { Effects } from '../../../keyspace/effects.js'
import { decodeReplies } from '../../../keyspace/forwarded-command-format.js'
import type { MultiMasterWrite } from '../multi-master.js'
import { ConditionalLeader } from './conditional-leader.js'
import {
  type ConditionalWrite,
  decodeRequest,
  decodeReservation,
  decodeResponse,
  encodePipeline,
  encodeRequest,
  encodeReservation,
  encodeResponse,
} from './conditional-write-format.js'
import { ConditionalWrites } from './conditional-writes.js'
import { Reservations } from './reservations.js'

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const failure = (code: string) => ({ status: 'error', code: `CASKADE_${code}`, message: code }) as KeyResult
const absent: KeyResult = { status: 'notFound', version: 0, context: new Uint8Array(), repairedMs: 7 }
const stored: KeyResult = { status: 'ok', values: [], version: 1, timestampMs: 2, context: new Uint8Array() }

/** The result of a read that finds `count` values with a timestamp in the year 6429. */
function found(count = 1): KeyResult {
  const context = Buffer.concat([Buffer.of(0xc2, 0x80), Buffer.alloc(13)])
  const values = Array(count).fill({ value: Buffer.from('\0old'), timestampMs: 2 ** 47, expiresAt: 0 })
  return { status: 'ok', values, version: 1, timestampMs: 2 ** 47, context, repairedMs: 7 }
}

/**
 * The command `get` only reads. `add` appends a character and replies with the value, and so does `wait`, unless it is
 * postponed. `same` writes the old value, `big` 1 MiB, and `throw` fails after writing. Any other writes its name.
 */
const writeOf = (command = 'set', fields: Partial<ConditionalWrite> = {}): ConditionalWrite => ({
  key: Buffer.from('k'),
  command: Buffer.from(command),
  modifies: false,
  w: 0,
  ...fields,
})

/** A pipeline of these commands. `add` and `same` use the old value. */
const pipelineOf = (...names: string[]): ConditionalWrite =>
  writeOf('', encodePipeline(names.map((name) => writeOf(name, { modifies: name === 'add' || name === 'same' }))))

/** Member 1 with one partition. The test plays the journal, the replicas and the other member, in simulated time. */
class Rig {
  readonly runtime = new SimulatedRuntime()
  leader = 1
  term = 5
  hasLease = true
  isTransferring = false
  writesInFlight = 0
  /** The outcomes of the next strong commands. Further ones succeed. */
  readonly journalFaults: Parameters<Asker['answered']>[1][] = []
  reservation: Uint8Array | undefined
  isQueueFull = false
  bucketW = 2
  isDown = false
  dead: number[] = []
  slow: number[] = []
  storeError: Error | undefined
  /** The timeout of the latest strong command. */
  timeoutMs = 0
  stampFloorMs = 0
  /** How often `wait` is postponed. */
  postponements = 0
  /** The deadlines of the reads and writes. */
  readonly deadlinesMs: number[] = []
  readonly writes: MultiMasterWrite[] = []
  readonly asked: Uint8Array[] = []
  readonly #steps: string[] = []
  readonly #pending: ((result: never) => void)[] = []
  readonly reservations: Reservations
  readonly conditional: ConditionalWrites

  constructor() {
    const [rig, runtime, effects] = [this, this.runtime, new Effects()]
    const node = {
      member: 1,
      get stampFloorMs() {
        return rig.stampFloorMs
      },
      get now() {
        return { monotonicMs: runtime.nowMs(), wallMs: runtime.wallMs() }
      },
      get topology() {
        return { rows: [[{ leader: rig.leader, owners: [1, 2, 4] }]] }
      },
      isResponsive: (member: number) => !this.slow.includes(member),
      strong: {
        works: () => !this.isDown,
        leadsSince: () => this.term,
        leasedSince: () => (this.hasLease ? this.term : 0),
        beginLeaderWrite: () => !this.isTransferring && ++this.writesInFlight > 0,
        endLeaderWrite: () => this.writesInFlight--,
        get dead() {
          return rig.dead
        },
      },
      submit: (asker: Asker, _: number, __: number, command: Uint8Array, writes: boolean, timeoutMs: number) => {
        this.timeoutMs = timeoutMs
        this.#steps.push(writes ? 'reserve' : 'confirm')
        const outcome = this.journalFaults.shift() ?? 'ok'
        const store = {
          getEntry: () => this.reservation && { value: this.reservation },
          putSync: (_: Uint8Array, value: Uint8Array, { tag }: { tag: number }) => {
            if (this.storeError !== undefined) throw this.storeError
            if (tag === valueTag.hidden) this.reservation = value
          },
        } as unknown as PartitionStore
        asker.answered(0, outcome, outcome === 'ok' ? this.reservations.run(store, command, 0) : command, 0)
      },
      tryAsk: (_: number, request: Uint8Array) => {
        if (this.isQueueFull) return undefined
        this.asked.push(request)
        return new Promise((resolve) => this.#await('ask', resolve))
      },
      respond: (_: number, id: number, response: Uint8Array) =>
        !this.isQueueFull && this.#steps.push(`respond ${id} ${this.#describe(() => decodeResponse(response))}`) > 0,
    }
    const multiMaster = {
      clock: { now: () => runtime.wallMs() },
      submitRead: (_: unknown, __: unknown, ___: unknown, deadlineMs: number, done: never) => {
        this.deadlinesMs.push(deadlineMs - runtime.nowMs())
        this.#await('read', done)
      },
      submitWrite: (_: unknown, __: unknown, write: MultiMasterWrite, deadlineMs: number, done: never) => {
        this.deadlinesMs.push(deadlineMs - runtime.nowMs())
        this.writes.push(write)
        this.#await('write', done)
      },
    }
    const runOnFetched = (store: PartitionStore, command: Uint8Array) => {
      const [key, name] = [Buffer.from('k'), text(command)]
      const old = store.getEntry(key)?.value ?? Buffer.alloc(0)
      const added = Buffer.concat([old, Buffer.from('x')])
      const values: Record<string, Uint8Array> = { add: added, wait: added, same: old, big: Buffer.alloc(1 << 20) }
      if (name !== 'get') store.putSync(key, values[name] ?? command)
      effects.add(() => this.#steps.push('effect'))
      if (name === 'throw') throw new CaskadeError('CASKADE_TOO_LARGE', name)
      if (name === 'wait' && this.postponements-- > 0) store.postpone()
      return values[name] === added ? added : command
    }
    const buckets = { multiMasterOf: () => ({ replication: { n: 3, w: this.bucketW, resolution: { rule: 'lww' } } }) }
    const timeouts = { requestTimeoutMs: 1000 }
    const localMember = { node, runtime, buckets, timeouts, partitionCount: 1, partitionOf: () => 0 } as never
    const bucketKeys = { localRecords: () => ({ readers: () => [1, 2, 3] }) } as never
    const reservations = new Reservations(localMember)
    const leader = { effects, runOnFetched }
    const conditionalLeader = new ConditionalLeader({ localMember, multiMaster, leader, reservations } as never)
    this.reservations = reservations
    this.conditional = new ConditionalWrites({ localMember, bucketKeys, conditionalLeader })
  }

  #await(step: string, done: (result: never) => void): void {
    this.#steps.push(step)
    this.#pending.push(done)
  }

  #describe(result: () => ReturnType<typeof decodeResponse>): string {
    try {
      const { reply, written } = result() ?? { reply: Buffer.from('not run') }
      const replies = reply[0] === 0 ? decodeReplies(reply)! : [reply]
      return `${replies.map(text).join('+')}${written === undefined ? '' : ' written'}`
    } catch (error) {
      return (error as { code: string }).code
    }
  }

  /** Lets time pass, and returns what the node has done since the last call. */
  async after(ms = 0): Promise<string> {
    await this.runtime.advance(ms)
    return this.#steps.splice(0).join(', ')
  }

  start(write = writeOf(), timeoutMs = 1000): Promise<string> {
    this.conditional.run(write, this.runtime.nowMs() + timeoutMs).then(
      (result) => this.#steps.push(this.#describe(() => result)),
      (error) => this.#steps.push(`${error.code}${/because (.*):/.exec(error.message)?.[1]?.replace(/^/, ': ') ?? ''}`),
    )
    return this.after()
  }

  /** Answers the oldest open read, write or request to the leader. */
  answer(result: KeyResult | Uint8Array | undefined): Promise<string> {
    this.#pending.shift()!(result as never)
    return this.after()
  }

  /** Lets another node lead. With `hasReserved`, it has also begun a conditional write. */
  handOver(hasReserved: boolean): void {
    Object.assign(this, { leader: 2, term: 0 })
    if (hasReserved) this.reservation = encodeReservation({ term: 6, step: 2, ceilingMs: 0 })
  }
}

async function started(write?: ConditionalWrite): Promise<Rig> {
  const rig = new Rig()
  expect(await rig.start(write)).toBe('reserve, read')
  return rig
}

describe('at the leader', () => {
  test("a key's writes run one at a time, under one reservation", async () => {
    const rig = await started()
    expect([await rig.start(writeOf('get')), await rig.start()]).toEqual(['', ''])
    expect(await rig.answer(absent)).toBe('write')
    expect(rig.writes).toMatchObject([{ w: undefined, conditional: { stampMs: rig.runtime.wallMs(), repairedMs: 7 } }])
    expect(await rig.answer(stored)).toBe('effect, set written, read')
    expect(await rig.start(writeOf('get'))).toBe('')
    expect(await rig.answer(absent)).toBe('effect, write, get')
    expect(await rig.answer(stored)).toBe('effect, set written, read')
    expect(await rig.start(writeOf('get', { key: Buffer.from('other') }))).toBe('read')
  })

  test('a leadership transfer waits for the write in flight, and the next write goes to the successor', async () => {
    const rig = await started()
    await rig.start()
    expect([await rig.answer(absent), rig.writesInFlight]).toEqual(['write', 1])
    rig.isTransferring = true
    expect([await rig.answer(stored), rig.writesInFlight]).toEqual(['effect, set written, read', 0])
    expect([await rig.answer(absent), rig.writesInFlight]).toEqual(['', 0])
    rig.handOver(true)
    expect(await rig.after(100)).toBe('ask')
  })

  test('a write gets the timestamp at which its read began', async () => {
    const rig = await started()
    const stampMs = rig.runtime.wallMs()
    await rig.after(700)
    expect([await rig.answer(absent), rig.writes]).toMatchObject(['write', [{ conditional: { stampMs } }]])
  })

  test('a command that uses the old value reads again after a slow read, unless the last one was half as slow', async () => {
    const stepsAfter = async (...readsMs: number[]) => {
      const rig = new Rig()
      await rig.start(writeOf('set', { modifies: true }), 5000)
      const steps = []
      for (const ms of readsMs) {
        await rig.after(ms)
        steps.push(await rig.answer(absent))
      }
      return steps
    }
    expect([await stepsAfter(200), await stepsAfter(201, 402), await stepsAfter(201, 403, 0)]).toEqual([
      ['write'],
      ['read', 'write'],
      ['read', 'read', 'write'],
    ])
  })

  test('a write that waits is refused in time, and the next one still waits for the first', async () => {
    const rig = await started()
    await rig.start(writeOf(), 100)
    await rig.start(writeOf('get'))
    expect([await rig.after(89), await rig.after(2)]).toEqual([
      '',
      'CASKADE_UNAVAILABLE: earlier writes to the key took too long',
    ])
    expect([await rig.answer(absent), await rig.answer(stored)]).toEqual(['write', 'effect, set written, read'])
  })

  test('a reservation is renewed beside the read shortly before its ceiling, and again for a new leadership', async () => {
    const rig = await started(writeOf('get'))
    const stepsAfter = async (ms: number) => {
      await rig.answer(absent)
      await rig.after(ms)
      return rig.start(writeOf('get'))
    }
    rig.journalFaults.push('refused')
    expect([await stepsAfter(2400), await stepsAfter(200)]).toEqual(['read', 'reserve, read'])
    expect(decodeReservation(rig.reservation!)).toMatchObject({ term: 5, step: 1 })
    rig.term = 9
    expect([await stepsAfter(0), decodeReservation(rig.reservation!)]).toMatchObject([
      'reserve, read',
      { term: 9, step: 2 },
    ])
  })

  test.each([
    [['uncertain', 'unavailable'], 'reserve, reserve, read'],
    [
      Array(30).fill('unavailable'),
      /reserve, CASKADE_UNAVAILABLE: the key's leader (cannot reach a majority|was too busy)$/,
    ],
  ])('a reservation that fails is retried until the deadline (%#)', async (faults, steps) => {
    const rig = new Rig()
    rig.journalFaults.push(...faults)
    expect([await rig.start(), await rig.after(1000)]).toEqual(['reserve', expect.stringMatching(steps)])
  })

  test('a full disk refuses the reservation, and so the write', async () => {
    const rig = new Rig()
    rig.journalFaults.push('refused')
    expect(await rig.start()).toBe('reserve, CASKADE_DISK_FULL')
  })

  test('a store error of the reservation refuses the write', async () => {
    const rig = Object.assign(new Rig(), { storeError: new CaskadeError('CASKADE_CORRUPTION', 'a bad block') })
    expect(await rig.start()).toBe('reserve, CASKADE_CORRUPTION')
  })

  test('only the current leadership gets a reservation', async () => {
    const rig = new Rig()
    const stamps = rig.reservations.stampsOf(0)!
    rig.term = 6
    await rig.reservations.renew(0, stamps)
    expect([rig.reservation, stamps.isReady(0)]).toEqual([undefined, false])
  })

  test.each([
    [false, 'confirm, write', 'confirm, effect, set written'],
    [true, 'confirm', undefined],
  ])('after a handover during the read, with a successor that has reserved: %s', async (hasReserved, next, last) => {
    const rig = await started()
    rig.handOver(hasReserved)
    expect(await rig.answer(absent)).toBe(next)
    expect(await (last === undefined ? rig.after(10) : rig.answer(stored))).toBe(last ?? 'ask')
  })

  test.each<[string, (rig: Rig) => unknown, string]>([
    ['a lapsed lease', (rig) => Object.assign(rig, { hasLease: false }), 'effect, set written'],
    [
      'no majority',
      (rig) => Object.assign(rig, { hasLease: false }).journalFaults.push('unavailable'),
      'CASKADE_UNCERTAIN',
    ],
    ['a successor that has reserved', (rig) => rig.handOver(true), 'CASKADE_UNCERTAIN'],
  ])('a write that a majority has is confirmed through the journal after %s', async (_, fault, result) => {
    const rig = await started()
    await rig.answer(absent)
    await rig.after(300)
    fault(rig)
    expect([await rig.answer(stored), rig.timeoutMs]).toEqual([`confirm, ${result}`, 700])
  })

  test.each([
    ['CONDITION', 'plain writes kept changing the key'],
    ['UNAVAILABLE', 'too few replicas of the key responded'],
  ])(
    'a write that the minter refuses with %s starts again until the deadline, without effects',
    async (code, reason) => {
      const rig = await started()
      await rig.answer(absent)
      expect(await rig.answer(failure(code))).toBe('read')
      await rig.answer(absent)
      expect([await rig.answer(failure(code)), await rig.after(4)]).toEqual(['', 'read'])
      await rig.answer(absent)
      await rig.after(900)
      expect([await rig.answer(failure(code)), await rig.after(8)]).toEqual([`CASKADE_UNAVAILABLE: ${reason}`, ''])
    },
  )

  test.each([
    [3, 2],
    [0, 3],
  ])('with w = %i and W = %i, a dead replica refuses the write at once', async (w, bucketW) => {
    const rig = Object.assign(new Rig(), { bucketW })
    await rig.start(writeOf('set', { w }))
    await rig.answer(absent)
    expect([await rig.answer(failure('UNAVAILABLE')), rig.writes[0]!.w]).toEqual([
      'CASKADE_UNAVAILABLE: too few replicas of the key responded',
      w || undefined,
    ])
  })

  test.each([
    [failure('UNAVAILABLE'), 'CASKADE_UNAVAILABLE: too few replicas of the key responded'],
    [failure('OVERLOADED'), 'CASKADE_OVERLOADED'],
    [found(2), 'CASKADE_BAD_REQUEST'],
    [found(1), 'write'],
  ])('a command that computes from the value needs a read with at most one (%#)', async (read, steps) => {
    expect(await (await started(writeOf('set', { modifies: true }))).answer(read)).toBe(steps)
  })

  test.each([
    ['UNCERTAIN', 'reserve, read', 2],
    ['DISK_FULL', 'read', 1],
  ])('after %s for a key in the future, the next write begins with "%s"', async (code, steps, stampLogical) => {
    const rig = await started()
    await rig.answer(found())
    expect([await rig.answer(failure(code)), await rig.start()]).toEqual([`CASKADE_${code}`, steps])
    await rig.answer(found(2))
    expect(rig.writes[1]!.conditional).toMatchObject({ stampMs: 2 ** 47, stampLogical })
  })

  test('a fence beyond the ceiling that arrives during the read needs a new reservation', async () => {
    const rig = await started()
    const stampMs = rig.runtime.wallMs() + 60_000
    rig.stampFloorMs = stampMs
    expect([await rig.answer(absent), await rig.answer(absent)]).toEqual(['reserve, read', 'write'])
    expect(rig.writes[0]!.conditional).toMatchObject({ stampMs })
  })
})

describe('batches', () => {
  const valuesOf = ({ writes }: Rig) => writes.map(({ value }) => text(value!.subarray(1)))

  /** Returns a leader that has begun one read for all these requests. Each may have its own timeout. */
  async function reading(...requests: (ConditionalWrite | [ConditionalWrite, number])[]): Promise<Rig> {
    const rig = await started(writeOf('get'))
    for (const each of requests) await (Array.isArray(each) ? rig.start(...each) : rig.start(each))
    expect(await rig.answer(absent)).toMatch(/^effect, (read, get|get, read)$/)
    return rig
  }

  test('requests share a read that began after their arrival, and get their replies after the write', async () => {
    const rig = await reading(pipelineOf('get'), pipelineOf('add', 'add'), pipelineOf('get'), pipelineOf('add'))
    expect(await rig.start(pipelineOf('add'))).toBe('')
    expect(await rig.answer(found())).toBe('effect, write, get')
    expect(await rig.answer(stored)).toBe('effect, effect, effect, effect, oldx+oldxx, get, oldxxx written, read')
    expect([await rig.answer(absent), valuesOf(rig)]).toEqual(['write', ['oldxxx', 'x']])
  })

  test.each(['UNCERTAIN', 'DISK_FULL'])('all that have seen a write share its outcome %s', async (code) => {
    const rig = await reading(pipelineOf('add'), pipelineOf('get'), writeOf('get'))
    await rig.answer(absent)
    expect(await rig.answer(failure(code))).toBe(`CASKADE_${code}, CASKADE_${code}, read`)
    expect(await rig.answer(absent)).toBe('effect, get')
  })

  test('a refused write is computed again from a new read, with the requests that have come since', async () => {
    const rig: Rig = await reading(pipelineOf('add'), pipelineOf('add'))
    await rig.answer(absent)
    await rig.start(pipelineOf('add'))
    expect([await rig.answer(failure('CONDITION')), await rig.answer(found())]).toEqual(['read', 'write'])
    expect(await rig.answer(stored)).toBe('effect, effect, effect, oldx, oldxx, oldxxx written')
  })

  test('a request that may use versions writes alone, with its own quorum', async () => {
    const rig = await reading(pipelineOf('add'), writeOf('get'), writeOf('set', { w: 3 }), pipelineOf('add'))
    const steps = []
    for (const answer of [absent, stored, absent, stored, absent]) steps.push(await rig.answer(answer))
    expect(steps).toEqual([
      'write',
      'effect, x written, read',
      'effect, write, get',
      'effect, set written, read',
      'write',
    ])
    expect([valuesOf(rig), rig.writes.map(({ w }) => w)]).toEqual([
      ['x', 'set', 'x'],
      [undefined, 3, undefined],
    ])
  })

  test('a request that throws has no effect, and the others go on', async () => {
    const rig = await reading(writeOf('throw'), pipelineOf('add'))
    expect([await rig.answer(absent), valuesOf(rig)]).toEqual(['write, CASKADE_TOO_LARGE', ['x']])
    expect(await rig.answer(stored)).toBe('effect, x written')
  })

  test('a postponed script loses its write and its effects, and ends the batch', async () => {
    const rig = await reading(pipelineOf('add', 'wait', 'add'), pipelineOf('wait'), pipelineOf('add'))
    rig.postponements = 2
    expect([await rig.answer(absent), await rig.answer(stored)]).toEqual(['write', 'effect, x written, read'])
    expect([await rig.answer(absent), await rig.after(2), await rig.answer(absent)]).toEqual(['', 'read', 'write'])
    expect(valuesOf(rig)).toEqual(['x', 'xx'])
  })

  test('a script that is always postponed is refused by its deadline', async () => {
    const rig = await reading([pipelineOf('wait'), 100])
    rig.postponements = 1
    await rig.after(89)
    expect(`${await rig.answer(absent)}${await rig.after(2)}`).toMatch(/UNAVAILABLE: the key's leader was too busy/)
  })

  test('a batch ends after 4 MiB of writes, or about 4,000 commands', async () => {
    const repliesTo = async (names: string[]) => {
      const rig = await reading(pipelineOf(...names))
      await rig.answer(absent)
      return (await rig.answer(stored)).split('+').length
    }
    expect([await repliesTo(Array(9).fill('big')), await repliesTo(Array(5000).fill('s'))]).toEqual([4, 4085])
  })

  test('siblings refuse a command that uses the old value, unless an earlier one has replaced them', async () => {
    const rig = await reading(pipelineOf('add', 'set'), pipelineOf('get', 'add'), pipelineOf('set', 'add'))
    expect(await rig.answer(found(2))).toBe('effect, write, CASKADE_BAD_REQUEST, get')
    expect(await rig.answer(stored)).toBe('effect, effect, set+setx written')
  })

  test('each request keeps its own deadlines, and the batch has the latest', async () => {
    const rig = await reading([pipelineOf('add'), 100], [pipelineOf('add'), 2000], [pipelineOf('add'), 500])
    expect([await rig.after(89), await rig.after(2)]).toEqual([
      '',
      'CASKADE_UNAVAILABLE: too few replicas of the key responded',
    ])
    expect([await rig.answer(absent), valuesOf(rig), rig.deadlinesMs.slice(1)]).toEqual(['write', ['xx'], [1800, 1909]])
    expect([await rig.after(408), await rig.after(2)]).toEqual(['', 'CASKADE_UNCERTAIN'])
    expect([await rig.after(1400), await rig.answer(stored)]).toEqual(['', 'effect, effect, x'])
  })

  test('a request that has timed out during a refused write is not run again', async () => {
    const rig = await reading([pipelineOf('add'), 100], pipelineOf('add'))
    await rig.answer(absent)
    expect([await rig.after(101), await rig.answer(failure('CONDITION'))]).toEqual(['CASKADE_UNCERTAIN', 'read'])
    expect([await rig.answer(absent), valuesOf(rig)]).toEqual(['write', ['xx', 'x']])
  })

  test('after a handover, all requests go to the next leader', async () => {
    const rig: Rig = await reading(pipelineOf('add'), pipelineOf('add'))
    rig.handOver(true)
    expect([await rig.answer(absent), await rig.after(10)]).toEqual(['confirm', 'ask, ask'])
  })

  test.each([
    [['same', 'get', 'same'], true, 1],
    [['same'], false, 3],
    [['old'], true, 3],
    [['add', 'old', 'same'], true, 3],
  ])('%j after a read that may have missed writes (%s) raises the timestamp by %i', async (names, mayMiss, ticks) => {
    const rig = new Rig()
    rig.reservation = encodeReservation({ term: 1, step: 2, ceilingMs: 0 })
    await rig.start(pipelineOf(...names))
    await rig.answer({ ...found(), mayMissWrites: mayMiss } as KeyResult)
    expect(rig.writes[0]!.conditional).toMatchObject({ stampMs: 2 ** 47, stampLogical: ticks })
  })
})

describe('between nodes', () => {
  test.each([
    [{}, true, 'reserve, read'],
    [{ isDown: true }, false, 'reserve, read'],
    [{ dead: [2] }, true, 'reserve, read'],
    [{ dead: [2, 3] }, false, 'reserve, read'],
  ])('with %j, an expiry change may go to the leader: %s', async (fields, isAvailable, steps) => {
    const rig = Object.assign(new Rig(), fields)
    const bucket = { replication: { n: 3 } } as MultiMasterBucket
    expect([rig.conditional.seemAvailable(bucket, Buffer.from('k')), await rig.start()]).toEqual([isAvailable, steps])
  })

  test.each([
    [[], true],
    [[1], false],
    [[2], true],
    [[3, 4, 5], true],
    [[2, 3], false],
    [[2, 4], false],
  ])('with the slow members %j, the leader of a key and both majorities seem prompt: %s', (slow, isPrompt) => {
    const { conditional } = Object.assign(new Rig(), { slow })
    const bucket = { replication: { n: 3 } } as MultiMasterBucket
    expect(conditional.seemPrompt(bucket, Buffer.from('k'))).toBe(isPrompt)
  })

  test('a write is sent again only if it has not run', async () => {
    const rig = Object.assign(new Rig(), { leader: 2, isQueueFull: true })
    expect(await rig.start()).toBe('')
    rig.isQueueFull = false
    expect([await rig.after(15), await rig.answer(encodeResponse(undefined)), await rig.after(10)]).toEqual([
      'ask',
      '',
      'ask',
    ])
    expect(decodeRequest(rig.asked[0]!)).toMatchObject({ remainingMs: 990, endsAtMs: rig.runtime.wallMs() + 975 })
    expect([await rig.answer(undefined), await rig.after(1000)]).toEqual(['CASKADE_UNCERTAIN', ''])
  })

  test('without a leader, a write is refused by its deadline', async () => {
    const rig = Object.assign(new Rig(), { term: 0 })
    expect([await rig.start(), await rig.after(970), await rig.after(29)]).toEqual([
      '',
      '',
      "CASKADE_UNAVAILABLE: the key's leader cannot be reached, or is too busy",
    ])
  })

  const receive = (rig: Rig, write: ConditionalWrite, lateMs = 0) =>
    rig.conditional.onRequest(
      encodeRequest({ write, remainingMs: 1000, endsAtMs: rig.runtime.wallMs() - lateMs }),
      2,
      8,
    )

  test('the leader responds once its queue to the node has room', async () => {
    const rig = Object.assign(new Rig(), { isQueueFull: true })
    expect(receive(rig, writeOf('get'))).toBe(respondsLater)
    expect([await rig.after(), await rig.answer(absent), await rig.after(50)]).toEqual(['reserve, read', 'effect', ''])
    rig.isQueueFull = false
    expect([await rig.after(15), await rig.after(1000)]).toEqual(['respond 8 get', ''])
  })

  test('a node that does not lead says so, and a failure keeps its code', async () => {
    const rig = Object.assign(new Rig(), { term: 0 })
    receive(rig, writeOf())
    expect(await rig.after()).toBe('respond 8 not run')
    rig.term = 5
    receive(rig, writeOf())
    expect([await rig.after(854), await rig.after(2)]).toEqual(['reserve, read', 'respond 8 CASKADE_UNAVAILABLE'])
  })

  test('a request that arrives long after its deadline is refused', () => {
    const rig = new Rig()
    expect(receive(rig, writeOf(), 5000)).toBe(respondsLater)
    expect(() => decodeResponse(receive(rig, writeOf(), 5001))).toThrow('too late')
  })

  test('beyond 64 MiB of waiting requests, further ones are sent back until some have ended', async () => {
    const rig = Object.assign(new Rig(), { term: 0 })
    const isAccepted = () => receive(rig, writeOf('set', { command: Buffer.alloc(33 << 20) })) === respondsLater
    expect([isAccepted(), isAccepted(), isAccepted()]).toEqual([true, true, false])
    await rig.after()
    expect(isAccepted()).toBe(true)
  })
})
