import { onTestFinished, test, vi } from 'vitest'
import { runPage } from '../e2e/page-run.js'

test('the manual recovers a multi-master cluster from FLUSHALL and from its loss', async (context) => {
  vi.stubEnv('CASKADE_DEFAULT_BUCKET', 'multi-master')
  onTestFinished(() => void vi.unstubAllEnvs())
  await runPage('docs/operations/continuous-backup.md', context)
})
