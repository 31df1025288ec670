import { expect, test } from 'vitest'
import { spaceProblem } from './copy-space-policy.js'

test('a copy of a cluster is given up early only if it clearly cannot fit', () => {
  expect(spaceProblem(20e9, 0.2, 10e9)).toContain('needs about 100.0 GB, and this node has 30.0 GB free')
  expect(spaceProblem(2e9, 0.02, 28e9)).toBeUndefined()
  expect(spaceProblem(20e9, 0.6, 10e9)).toBeUndefined()
  expect(spaceProblem(20e9, 0, 10e9)).toBeUndefined()
  expect(spaceProblem(20e6, 0.2, 10e6)).toBeUndefined()
})
