import { unpooledBuffer, watchUnpooledBuffers } from '@caskade/engine/internal'
import { expect, onTestFinished, test } from 'vitest'
import { collectFloods } from './buffer-floods.js'

test('a flood of dead buffers is freed without a turn of the event loop', () => {
  onTestFinished(() => watchUnpooledBuffers(undefined))
  collectFloods(256 << 20, () => Number.POSITIVE_INFINITY)
  const { arrayBuffers: before } = process.memoryUsage()
  let most = 0
  for (let i = 0; i < 12; i++) {
    unpooledBuffer(8 << 20)
    most = Math.max(most, process.memoryUsage().arrayBuffers)
  }
  expect(most - before).toBeLessThan(60 << 20)
})

test('buffers are collected when they have grown by a sixteenth of a memory that is over five eighths full', () => {
  onTestFinished(() => watchUnpooledBuffers(undefined))
  const state = { anonymous: 0, buffers: 50, collections: 0 }
  collectFloods(160, () => state.anonymous, {
    bytes: () => state.buffers,
    collect: () => void Object.assign(state, { buffers: 40, collections: state.collections + 1 }),
  })
  const steps = [
    [101, 60, 8, 0],
    [100, 99, 8, 0],
    [101, 61, 7, 0],
    [101, 61, 1, 1],
    [101, 50, 8, 1],
    [101, 20, 8, 1],
    [101, 31, 8, 2],
  ] as const
  for (const [anonymous, buffers, allocatedMiB, collections] of steps) {
    Object.assign(state, { anonymous, buffers })
    expect(unpooledBuffer(allocatedMiB << 20)).toHaveLength(allocatedMiB << 20)
    expect(state.collections, `${anonymous} ${buffers}`).toBe(collections)
  }
})
