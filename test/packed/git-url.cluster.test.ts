import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { installedCommandSuite } from './installed-command-suite.js'
import { latestNpm } from './runtimes.js'
import { unusableFilesIn } from './unusable-files.js'

// The installation of the README. npm builds the latest commit, without the uncommitted changes of this checkout.
const run = promisify(execFile)
const root = new URL('../../..', import.meta.url)
const project = new TemporaryDirectory()
afterAll(() => project[Symbol.dispose]())

// Without the settings of the package managers that started this test.
const inherited = Object.entries(process.env).filter(([name]) => !/^(NODE_PATH$|npm_config_user_agent$)/.test(name))
const options = { cwd: project.path, env: Object.fromEntries(inherited) }

beforeAll(async () => {
  writeFileSync(join(project.path, 'package.json'), '{}')
  const commit = (await run('git', ['rev-parse', 'HEAD'], { cwd: root })).stdout.trim()
  const flags = ['--allow-git=root', '--prefer-offline', '--no-audit', '--no-fund', '--no-engine-strict']
  await run('npx', [...latestNpm, 'install', ...flags, `git+${root.href.slice(0, -1)}#${commit}`], options)
}, 900_000)

test('the installed library keeps a record', async () => {
  const program = `import { open } from 'caskade'
    const db = await open('./data')
    await db.put('user:1', { name: 'Ada' })
    console.log(await db.get('user:1'))
    await db.close()`
  expect((await run(process.execPath, ['--input-type=module', '-e', program], options)).stdout).toBe(
    "{ name: 'Ada' }\n",
  )
})

test('the installation has no test, benchmark or source map without its sources, not even of a dependency', () => {
  expect(unusableFilesIn(join(project.path, 'node_modules/caskade'))).toEqual([])
})

installedCommandSuite(project.path, join(project.path, 'node_modules/caskade/installed/node_modules'))
