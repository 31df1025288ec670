import { execFile, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { openStore } from '@caskade/engine'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const run = promisify(execFile)

/** The releases whose data every later program must open, oldest first, with their highest protocol. The first has no cluster. */
export const releases = [
  { version: '0.0.1', commit: 'e52a946', protocol: undefined },
  { version: '0.0.2', commit: '8381557', protocol: 5 },
  { version: '0.1.0', commit: '62fa0fa2', protocol: 6 },
  { version: '0.2.0', commit: 'e2f16eff', protocol: 7 },
  { version: '0.3.0', commit: '5cd73eea', protocol: 8 },
  { version: '0.4.0', commit: '78dd70a2', protocol: 9 },
  { version: '0.5.0', commit: '142fc620', protocol: 10 },
] as const

export type Release = (typeof releases)[number]['commit']

/** Why this checkout cannot build the release. `undefined`: it can. */
export function whyNotBuildable(release: Release): string | undefined {
  if (spawnSync('git', ['cat-file', '-e', `${release}^{commit}`], { cwd: root }).status === 0) return undefined
  return `commit ${release} is not in the git history of this checkout: in a shallow clone, run "git fetch --unshallow"`
}

/** Test files run at the same time. The lock of a store ends with its process, also if that is killed. */
const lockOf = (directory: string): Promise<AsyncDisposable> => openStore(`${directory}-lock`, { lockWaitMs: Infinity })

/** Builds a release from the git history, once, in `.tools/releases`. Returns the directory of its server package. */
export async function builtRelease(release: Release): Promise<string> {
  const directory = join(root, '.tools/releases', release)
  const mark = join(directory, 'built')
  await using _lock = await lockOf(directory)
  if (!existsSync(mark)) {
    const reason = whyNotBuildable(release)
    if (reason !== undefined) throw new Error(reason)
    rmSync(directory, { recursive: true, force: true })
    mkdirSync(directory, { recursive: true })
    await run('git', ['archive', '--output', join(directory, 'source.tar'), release], { cwd: root })
    // The release's tests would be half of the compiler's work.
    await run('tar', ['-xf', 'source.tar', '--exclude=*.test.ts', '--exclude=*.bench.ts'], { cwd: directory })
    // The types of a release have been checked already.
    const settingsPath = join(directory, 'tsconfig.base.json')
    const { compilerOptions } = JSON.parse(readFileSync(settingsPath, 'utf8'))
    const unchecked = { ...compilerOptions, noCheck: true, declarationMap: false }
    writeFileSync(settingsPath, JSON.stringify({ compilerOptions: unchecked }))
    // Saves fetching pnpm again, if the release wants the same version.
    const tools = '.tools/node_modules'
    cpSync(join(root, tools), join(directory, tools), { recursive: true, verbatimSymlinks: true })
    // Installs and compiles what the server needs, with the compiler's settings of scripts/build.mjs.
    const options = { cwd: directory, maxBuffer: 1 << 26, env: { ...process.env, GOGC: '800', GOMEMLIMIT: '1GiB' } }
    await run(process.execPath, ['scripts/run.mjs', 'caskade', '--version'], options)
    writeFileSync(mark, '')
  }
  return join(directory, 'apps/server')
}
