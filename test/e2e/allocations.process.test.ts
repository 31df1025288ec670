import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const main = fileURLToPath(new URL('allocations-main.js', import.meta.url))

test('three nodes allocate at most 500 bytes for an operation at pipeline 16', { timeout: 600_000 }, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [main, '500'])
  const bytes = Number(stdout.trim().split('\n').at(-1))
  expect(bytes, stdout).toBeGreaterThan(50)
  expect(bytes, stdout).toBeLessThanOrEqual(500)
})
