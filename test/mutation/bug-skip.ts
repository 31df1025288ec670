// Runs before each test file of `npm run mutate`. Deliberate bugs patch the compiled text, which Stryker has rewritten. So
// a test ends where it would inject one.
import { bugInjection } from '@caskade/cluster/testing'
import { beforeEach } from 'vitest'

beforeEach(({ skip }) => {
  bugInjection.before = () => skip()
})
