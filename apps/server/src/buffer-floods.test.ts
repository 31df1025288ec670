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

test('buffers are collected when they have grown by a sixteenth of a memory that is over three eighths full', () => {
  onTestFinished(() => watchUnpooledBuffers(undefined))
  const state = { anonymous: 0, buffers: 50, collections: 0 }
  const collectDropped = collectFloods(160, () => state.anonymous, {
    bytes: () => state.buffers,
    collect: () => void Object.assign(state, { buffers: 40, collections: state.collections + 1 }),
  })
  const steps = [
    [61, 60, 8, 0],
    [60, 99, 8, 0],
    [61, 61, 7, 0],
    [61, 61, 1, 1],
    [61, 50, 8, 1],
    [61, 20, 8, 1],
    [61, 31, 8, 2],
  ] as const
  for (const [anonymous, buffers, allocatedMiB, collections] of steps) {
    Object.assign(state, { anonymous, buffers })
    expect(unpooledBuffer(allocatedMiB << 20)).toHaveLength(allocatedMiB << 20)
    expect(state.collections, `${anonymous} ${buffers}`).toBe(collections)
  }
  collectDropped()
  expect(state.collections).toBe(3)
})
