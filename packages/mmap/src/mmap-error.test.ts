import { expect, test } from 'vitest'
import { errnoName } from './mmap-error.js'

test('both numbers that macOS has for an unsupported operation get one name', () => {
  const ofMacos = new Map([
    [45, 'ENOTSUP'],
    [102, 'EOPNOTSUPP'],
    [28, 'ENOSPC'],
  ])
  expect([45, 102, 28].map((errno) => errnoName(errno, ofMacos))).toEqual(['EOPNOTSUPP', 'EOPNOTSUPP', 'ENOSPC'])
})
