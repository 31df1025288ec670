import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { available, openSharedMemory, removeSharedMemory } from './index.js'

test.skipIf(!available())('shared memory lasts until it is removed, and misuse throws', () => {
  const name = `/test-${randomBytes(8).toString('hex')}`
  expect(() => openSharedMemory(name, 0, { create: true })).toThrow('EINVAL')
  const first = openSharedMemory(name, 4, { create: true })
  first.write(Uint8Array.of(7, 8), 1)
  expect(() => first.setFloat64(0, 1)).toThrow(RangeError)
  first.close()
  first.close()
  expect(() => first.read()).toThrow('EBADF')
  expect(() => openSharedMemory(name, 4, { create: true })).toThrow('EEXIST')
  expect(() => openSharedMemory(name, 1 << 20)).toThrow('EINVAL')
  const second = openSharedMemory(name, 4)
  removeSharedMemory(name)
  expect([...second.read()]).toEqual([0, 7, 8, 0])
  second.close()
  expect(() => openSharedMemory(name, 4)).toThrow('ENOENT')
})
