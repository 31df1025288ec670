import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const tools = fileURLToPath(new URL('../../../.tools/libraries', import.meta.url))

/**
 * The `node_modules` with a library that is no dependency of the workspace, because a test needs it laid out as npm does
 * it. It is fetched once, into `.tools`.
 */
export async function installed(library: string): Promise<string> {
  const directory = join(tools, library)
  const done = join(directory, 'done')
  if (!existsSync(done)) {
    mkdirSync(directory, { recursive: true })
    const flags = ['--no-audit', '--no-fund', '--ignore-scripts', '--no-package-lock-only']
    await promisify(execFile)('npm', ['install', ...flags, '--prefix', directory, library], { cwd: directory })
    writeFileSync(done, '')
  }
  return join(directory, 'node_modules')
}
