import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { packageSize } from './package-size.js'

test('the size of a package that pnpm has installed includes its dependencies', () => {
  const { packedBytes, dependencies } = packageSize(['lmdb'], fileURLToPath(import.meta.url))
  expect(dependencies).toBeGreaterThan(5)
  // Most of it is the native addon, which is a dependency.
  expect(packedBytes).toBeGreaterThan(2_000_000)
})
