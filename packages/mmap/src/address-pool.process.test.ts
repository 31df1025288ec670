import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'

const program = fileURLToPath(new URL('./testing/pool-process.js', import.meta.url))
const intact = { wrongBytes: 0, staleBytes: 0, files: 1, isGivenBack: true }
const onLinux = test.runIf(process.platform === 'linux')

async function mapManyAfter(shellCommand: string): Promise<Record<string, number>> {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-pool-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const command = [process.execPath, '--expose-gc', '--max-old-space-size=4096', program, directory]
  const { stdout } = await promisify(execFile)('sh', ['-c', `${shellCommand} && exec "$@"`, 'sh', ...command])
  return JSON.parse(stdout)
}

onLinux(
  'pooled mappings share few buffers, a stale array never shows another file, and addresses go back',
  async () => {
    const found = await mapManyAfter('true')
    expect(found).toMatchObject(intact)
    expect(found.buffers).toBeLessThan(15)
    expect(found.newEntries).toBeLessThan(100)
  },
)

onLinux.each(['-v', '-d'])('under ulimit %s each mapping has a buffer of its own', async (limit) => {
  expect(await mapManyAfter(`ulimit ${limit} 8000000`)).toMatchObject({ ...intact, buffers: 960 })
})
