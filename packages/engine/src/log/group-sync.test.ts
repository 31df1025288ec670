import { expect, test } from 'vitest'
import { GroupSync } from './group-sync.js'

/** Creates a `GroupSync` whose syncs finish only when the test resolves them. */
function controlled() {
  let written = 0
  const running: { sequence: number; resolve: (sequence: number) => void; reject: (error: Error) => void }[] = []
  const group = new GroupSync(
    () => new Promise((resolve, reject) => running.push({ sequence: written, resolve, reject })),
    0,
  )
  return {
    group,
    running,
    write: () => ++written,
    finish: async () => {
      const { sequence, resolve } = running.at(-1)!
      resolve(sequence)
      await new Promise((turn) => setImmediate(turn))
    },
    fail: async () => {
      running.at(-1)!.reject(new Error('EIO'))
      await new Promise((turn) => setImmediate(turn))
    },
  }
}

test('all writers that come while a sync runs share the next one', async () => {
  const { group, running, write, finish } = controlled()
  const done: number[] = []
  const request = () => {
    const sequence = write()
    void group.syncTo(sequence)?.then(() => done.push(sequence))
  }
  request()
  await null
  request()
  request()
  expect(running).toHaveLength(1)
  await finish()
  expect(done).toEqual([1])
  expect(group.durableSequence).toBe(1)
  expect(running).toHaveLength(2)
  await finish()
  expect(done).toEqual([1, 2, 3])
  expect(group.durableSequence).toBe(3)
  expect(group.syncTo(3)).toBeUndefined()
  expect(running).toHaveLength(2)
})

test('writers that begin together share each sync', async () => {
  const covered: number[] = []
  let written = 0
  const group = new GroupSync(async () => {
    const sequence = written
    covered.push(sequence)
    await new Promise((turn) => setImmediate(turn))
    return sequence
  }, 0)
  const writer = async () => {
    for (let i = 0; i < 3; i++) await group.syncTo(++written)
  }
  await Promise.all(Array.from({ length: 10 }, writer))
  expect(covered).toEqual([10, 20, 30])
  void group.syncTo(++written)
  await group.idle()
  expect(group.durableSequence).toBe(31)
})

test('only one sync runs at a time, also if a writer comes just when one ends', async () => {
  let running = 0
  let most = 0
  let written = 0
  const group: GroupSync = new GroupSync(async () => {
    most = Math.max(most, ++running)
    const sequence = written
    await null
    await null
    running--
    return sequence
  }, 0)
  const writer = async (rounds: number) => {
    for (let i = 0; i < rounds; i++) {
      const sequence = ++written
      await group.syncTo(sequence)
      expect(group.durableSequence).toBeGreaterThanOrEqual(sequence)
    }
  }
  await Promise.all([writer(50), writer(50), writer(30)])
  expect(most).toBe(1)
  await group.idle()
  expect(running).toBe(0)
})

test('after a failed sync, waiting and later writers get its error, and no other sync begins', async () => {
  const { group, running, write, finish, fail } = controlled()
  void group.syncTo(write())
  await null
  await finish()
  const first = group.syncTo(write())
  await null
  const second = group.syncTo(write())
  const results = Promise.allSettled([first, second])
  await fail()
  for (const result of await results) expect(result).toMatchObject({ status: 'rejected', reason: { message: 'EIO' } })
  await expect(group.syncTo(write())).rejects.toThrow('EIO')
  expect(group.syncTo(1)).toBeUndefined()
  expect(running).toHaveLength(2)
  await group.idle()
})
