// Tests for kept-failures.process.test.ts, which runs them in a vitest of their own.
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createTestCluster } from '@caskade/server/testing'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const shared = new TemporaryDirectory()
writeFileSync(join(shared.path, 'shared.mark'), '')
afterAll(() => shared[Symbol.dispose]())

test.each(['passes', 'fails'])('it %s', async (outcome) => {
  using directory = new TemporaryDirectory()
  writeFileSync(join(directory.path, `${outcome}.mark`), '')
  const cluster = await createTestCluster()
  onTestFinished(() => cluster.close())
  await promisify(execFile)(process.execPath, ['--print', '"the child has " + 6 * 7'])
  expect(outcome).toBe('passes')
})
