import { expect, test } from 'vitest'
import { spaceProblem } from './copy-space-policy.js'

test('a copy of a cluster is given up early only if it clearly cannot fit', () => {
  expect(spaceProblem(2e9, 0.02, 28e9)).toContain('needs about 100.0 GB, and this node has 30.0 GB free')
  expect(spaceProblem(2e9, 0.02, 90e9)).toBeUndefined()
  expect(spaceProblem(2e9, 0, 28e9)).toBeUndefined()
  expect(spaceProblem(2e6, 0.02, 28e6)).toBeUndefined()
})
