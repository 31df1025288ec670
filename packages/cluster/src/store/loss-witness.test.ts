import type { Witnesses } from '@caskade/engine/internal'
import { expect, test } from 'vitest'
import { LossWitness } from './loss-witness.js'

/** The shared memory of a machine, and the store's entry. */
class Machine {
  readonly memory = new Map<string, number>()
  entry: string | undefined
  isFull = false
  hasSharedMemory = true
  open = 0
  #count = 0
  readonly #witnesses: Witnesses = {
    create: () => {
      if (!this.hasSharedMemory) return undefined
      const id = `id${++this.#count}`
      this.memory.set(id, 0)
      this.open++
      return { id, set: (value) => void this.memory.set(id, value), close: () => void this.open-- }
    },
    read: (id) => this.memory.get(id),
    remove: (id) => void this.memory.delete(id),
  }

  start(sequence: number, { wasClosed = false, syncsWrites = false } = {}): LossWitness {
    return new LossWitness({ witnesses: this.#witnesses, syncsWrites }, this.entry, wasClosed, sequence, (entry) => {
      if (!this.isFull) this.entry = entry
      return !this.isFull
    })
  }
}

/** A machine whose last process has acknowledged ten writes. */
function used(syncsWrites = false): Machine {
  const machine = new Machine()
  machine.start(0, { syncsWrites }).onDurable(10)
  return machine
}

test('a store without an entry cannot tell whether it has lost writes, unless it was closed', () => {
  expect([new Machine().start(5).forgotWrites, new Machine().start(5, { wasClosed: true }).forgotWrites]).toEqual([
    undefined,
    false,
  ])
})

test('a new store has lost nothing', () => {
  expect(new Machine().start(0).forgotWrites).toBe(false)
})

test('after a clean stop, the crash of a release without a witness is no proof of a loss', () => {
  const machine = used()
  machine.start(10).close()
  expect([machine.entry, machine.start(20).forgotWrites]).toEqual(['', undefined])
})

test('the entry is a letter for the durability, followed by the id of the witness', () => {
  expect([used().entry, used(true).entry, [...used().memory]]).toEqual(['uid1', 'sid1', [['id1', 10]]])
})

test.each([
  ['a killed process', false, 10, false, false],
  ['a killed process with unacknowledged writes', false, 11, false, false],
  ['a truncated log', false, 9, false, true],
  ['a truncated log with durability sync', true, 9, false, true],
  ['a reboot', false, 10, true, true],
  ['a reboot with durability sync', true, 10, true, undefined],
])('forgotWrites after %s', (_, syncsWrites, sequence, reboots, expected) => {
  const machine = used(syncsWrites)
  if (reboots) machine.memory.clear()
  expect(machine.start(sequence, { syncsWrites: !syncsWrites }).forgotWrites).toBe(expected)
})

test('a loss is reported at each start until one of them syncs, even after a clean stop', () => {
  const machine = used()
  expect([machine.start(9).forgotWrites, machine.entry]).toEqual([true, '!'])
  const third = machine.start(50, { wasClosed: true })
  expect(third.forgotWrites).toBe(true)
  third.beforeSync()
  third.onDurable(51)
  expect([machine.entry, machine.start(51).forgotWrites]).toEqual(['uid2', false])
})

test('each process frees the witness of the last one, and a clean stop its own', () => {
  const machine = used()
  const second = machine.start(10)
  second.beforeSync()
  expect([[...machine.memory.keys()], machine.open]).toEqual([['id2'], 2])
  second.close()
  second.onDurable(11)
  expect([machine.memory.size, machine.open, machine.start(10, { wasClosed: true }).forgotWrites]).toEqual([
    0,
    1,
    false,
  ])
})

test('on a full disk, the old witness stays until the new one is stored', () => {
  const machine = used()
  machine.isFull = true
  const second = machine.start(10)
  expect([machine.entry, [...machine.memory.keys()]]).toEqual(['uid1', ['id1', 'id2']])
  machine.isFull = false
  second.beforeSync()
  expect([machine.entry, [...machine.memory.keys()]]).toEqual(['uid2', ['id2']])
})

test('without shared memory, every unclean stop counts as a power cut', () => {
  const machine = new Machine()
  machine.hasSharedMemory = false
  machine.start(0).onDurable(10)
  expect([machine.entry, machine.start(10).forgotWrites]).toEqual(['u', true])
})
