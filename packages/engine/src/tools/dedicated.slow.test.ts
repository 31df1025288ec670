import { expect, onTestFinished, test, vi } from 'vitest'
import { RecordChecksums } from '../lsm/memtable/record-checksums.js'
import { enableCpuYield, yieldCpu } from '../tools/cpu-yield.js'
import { dedicateProcess } from './dedicated-process.js'

// These tests switch the process into server mode, which cannot be undone.

test('a background thread pauses often only while other threads use its pauses', () => {
  let [nowMs, pauseMs] = [0, 0]
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => {
    nowMs += pauseMs
    return 'timed-out'
  })
  /** Counts the pauses during one second of simulated work, if each pause lasts `eachMs`. */
  function pauses(eachMs: number) {
    pauseMs = eachMs
    wait.mockClear()
    for (let i = 0; i < 4000; i++, nowMs += 0.25) yieldCpu()
    return wait.mock.calls.length
  }
  expect(pauses(1)).toBe(0)
  enableCpuYield()
  expect(pauses(0.06)).toBeLessThan(200)
  expect(pauses(1)).toBeGreaterThan(1900)
})

test('a memtable does not see the checksums in the chunks that it reuses', () => {
  dedicateProcess()
  const [old, next] = [new RecordChecksums(1 << 20), new RecordChecksums(1 << 20)]
  old.set(4096, 7)
  old.set(4096 + (1 << 18), 8)
  expect([old.get(4096), old.get(4116), old.get(4096 + (1 << 18))]).toEqual([7, 0, 8])
  old.clear()
  next.set(4116, 9)
  expect([next.get(4096), next.get(4116), old.get(4116 + (1 << 18))]).toEqual([0, 9, 0])
})
