// Runs before each test file. A broken invariant fails the test, even if the code under test catches the error.
import { takeBrokenInvariants } from '@caskade/engine/testing'
import { afterAll, afterEach } from 'vitest'

function check(): void {
  const [first] = takeBrokenInvariants()
  if (first !== undefined) throw first
}

afterEach(check)
afterAll(check)
