import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import { testSeed } from './test-seed.js'

// Loading fast-check takes longer than most test files. Properties are in test files and in suites.
if (/fast-check|Suite\b/.test(readFileSync(expect.getState().testPath!, 'utf8'))) {
  const fc = await import('fast-check')
  fc.configureGlobal({ seed: testSeed })
}
