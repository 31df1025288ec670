import { expect, test } from 'vitest'
import { ReclaimPolicy } from './reclaim-policy.js'

const MiB = 2 ** 20
const busy = (second: number) => second
const idle = () => 0

/**
 * Simulates one minute under a memory limit of 256 MiB, and returns the seconds at which the policy starts a GC
 * (`collect`) and returns malloc's free pages (`trim`).
 */
function run(usedMiB: (second: number) => number, activeSeconds: (second: number) => number, heapMiB = 30) {
  const at = (second: number) => ({
    nowMs: 1000 * second,
    anonymousBytes: usedMiB(second) * MiB,
    heapBytes: heapMiB * MiB,
    activeMs: 1000 * activeSeconds(second),
  })
  const policy = new ReclaimPolicy(256 * MiB, at(0))
  const seconds = { collect: [] as number[], trim: [] as number[] }
  for (let second = 1; second <= 60; second++) {
    const reclaim = policy.next(at(second))
    if (reclaim !== undefined) seconds[reclaim].push(second)
  }
  return seconds
}

test('a busy process with room is left alone', () => {
  expect(run((second) => 60 + second, busy)).toEqual({ collect: [], trim: [] })
})

test('above half of the limit it collects after growth, and sooner where less room is left', () => {
  expect(run((second) => 100 + second, busy).collect).toEqual([40])
  expect(run((second) => 220 + (second % 18), busy).collect).toEqual([17, 35, 53])
})

test('live data above the limit does not cause one collection after another', () => {
  expect(run((second) => (second < 5 ? 100 : 400), busy).collect).toEqual([5])
})

test('a large heap is collected less often', () => {
  expect(run((second) => 130 + 50 * (second % 2), busy, 640).collect).toEqual([21, 41])
})

test('near the limit it collects four times as often, and trims in between', () => {
  const { collect, trim } = run((second) => 200 + 50 * second, busy, 640)
  expect([collect.length, trim.length]).toEqual([12, 48])
})

test('an idle process collects once after work or growth, and otherwise only trims', () => {
  expect(
    run(
      () => 90,
      (second) => Math.min(second, 15),
    ),
  ).toEqual({ collect: [30], trim: [40, 50, 60] })
  expect(run((second) => (second < 15 ? 60 : 90), idle).collect).toEqual([20])
  expect(run(() => 90, idle).collect).toEqual([])
})

test('a lightly loaded process collects each time that it has grown by 32 MiB', () => {
  const collectsAt = (share: number) =>
    run(
      (second) => 40 + (second > 15 ? 32 : 0) + (second > 25 ? 1 : 0),
      (second) => share * second,
    ).collect
  expect([collectsAt(0.24), collectsAt(0.25)]).toEqual([[30], []])
})
