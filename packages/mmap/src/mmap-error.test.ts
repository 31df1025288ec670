import { expect, onTestFinished, test, vi } from 'vitest'

test('both numbers that macOS has for an unsupported operation get one name', async () => {
  vi.resetModules()
  vi.doMock('node:os', () => ({ default: { constants: { errno: { ENOSPC: 28, ENOTSUP: 45, EOPNOTSUPP: 102 } } } }))
  onTestFinished(() => {
    vi.doUnmock('node:os')
    vi.resetModules()
  })
  const { errnoName } = await import('./mmap-error.js')
  expect([45, 102, 28].map(errnoName)).toEqual(['EOPNOTSUPP', 'EOPNOTSUPP', 'ENOSPC'])
})
