import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import type { SoakSample } from './soak-growth.js'
import { soakRun } from './soak-run.js'

test('a short run finds no wrong result, and takes samples', async () => {
  using parent = new TemporaryDirectory()
  const directory = join(parent.path, 'store')
  const seen: SoakSample[] = []
  const { samples, operations } = await soakRun({
    directory,
    open: { memtableBytes: 1 << 20 },
    keys: 2000,
    seed: 7,
    seconds: 4,
    sampleEveryMs: 100,
    maintainEveryMs: 1000,
    onSample: (sample) => seen.push(sample),
  })
  expect(seen).toEqual(samples)
  expect(operations).toBeGreaterThanOrEqual(1000)
  for (const sample of samples) for (const metric of Object.values(sample)) expect(metric).toBeGreaterThanOrEqual(0)
  rmSync(directory, { recursive: true })
})
