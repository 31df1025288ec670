import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { openStore } from '@caskade/engine'
import { Program } from './program.js'

const root = fileURLToPath(new URL('../../../..', import.meta.url))

/** The first eight digits of the commit with this name. `undefined`: the git history has none. */
export function commitNamed(name: string): string | undefined {
  const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`]
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' })
  return status === 0 ? stdout.slice(0, 8) : undefined
}

async function run(command: readonly string[], options: { cwd: string; env?: NodeJS.ProcessEnv }): Promise<void> {
  const program = new Program(command, options)
  if ((await program.ended) !== 0) throw new Error(`"${command.join(' ')}" has failed:\n${program.output}`)
}

/** Builds a commit from the git history, once, in `.tools/releases`. Returns the directory of its server package. */
export async function builtCommit(commit: string): Promise<string> {
  const directory = join(root, '.tools/releases', commit)
  const mark = join(directory, 'built')
  // Test files run at the same time. The lock of a store ends with its process, also if that is killed.
  await using _lock = await openStore(`${directory}-lock`, { lockWaitMs: Infinity })
  if (!existsSync(mark)) {
    rmSync(directory, { recursive: true, force: true })
    mkdirSync(directory, { recursive: true })
    await run(['git', 'archive', '--output', join(directory, 'source.tar'), commit], { cwd: root })
    // Without tests and type checks, the compiler has much less to do.
    await run(['tar', '-xf', 'source.tar', '--exclude=*.test.ts', '--exclude=*.bench.ts'], { cwd: directory })
    const settingsPath = join(directory, 'tsconfig.base.json')
    const { compilerOptions } = JSON.parse(readFileSync(settingsPath, 'utf8'))
    const unchecked = { ...compilerOptions, noCheck: true, declarationMap: false }
    writeFileSync(settingsPath, JSON.stringify({ compilerOptions: unchecked }))
    // Installs and compiles what the server needs, with the compiler's settings of scripts/build.mjs.
    const env = { GOGC: '800', GOMEMLIMIT: '1GiB' }
    await run([process.execPath, 'scripts/run.mjs', 'caskade', '--version'], { cwd: directory, env })
    writeFileSync(mark, '')
  }
  return join(directory, 'apps/server')
}
