import { expect, onTestFinished, test, vi } from 'vitest'
import { countSharedMemory } from './shared-memory.js'

test('each large shared buffer of a job is counted once', () => {
  const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow')
  onTestFinished(() => allocate.mockRestore())
  const shared = (bytes: number) => new Uint8Array(new SharedArrayBuffer(bytes))
  const job = { inputs: [{ offsets: [shared(8000)] }], aborted: shared(4), key: new Uint8Array(9000), to: null }
  countSharedMemory(job)
  countSharedMemory(job)
  expect(allocate.mock.calls).toEqual([[8000]])
})
