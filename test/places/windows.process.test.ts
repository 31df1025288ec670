import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

test.runIf(process.platform === 'linux')(
  'library, node and cluster run with the traits of Windows',
  async () => {
    using directory = new TemporaryDirectory()
    const program = fileURLToPath(new URL('windows-main.js', import.meta.url))
    const traits = new URL('like-windows-main.js', import.meta.url)
    const env = { ...process.env, TEMP: directory.path, NODE_OPTIONS: `--import=${traits}` }
    expect((await promisify(execFile)(process.execPath, [program], { env })).stdout).toBe('all is well\n')
  },
  600_000,
)
