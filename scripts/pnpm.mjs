// Runs the pnpm version pinned in package.json, fetching it with npm the first time: a machine needs only Node and npm.
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = dirname(dirname(fileURLToPath(import.meta.url)))
const toolsDir = join(root, '.tools')
const packageJson = (directory) => JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))

/** Environment in which `pnpm` is the pinned one (turbo and package scripts look it up on the PATH). */
export const env = {
  ...process.env,
  PATH: [join(toolsDir, 'node_modules', '.bin'), join(root, 'node_modules', '.bin'), process.env.PATH].join(delimiter),
  TURBO_TELEMETRY_DISABLED: '1',
  DO_NOT_TRACK: '1',
  // npm hands its scripts the settings of the root's .npmrc. Where tests install packages, they are wrong.
  npm_config_package_lock_only: undefined,
  npm_config_engine_strict: undefined,
  // And the flags with which a user installs this repository.
  ...Object.fromEntries(
    ['global', 'location', 'force', 'omit', 'include', 'install_strategy', 'allow_scripts', 'dry_run'].map((name) => [
      `npm_config_${name}`,
      undefined,
    ]),
  ),
}

/**
 * Runs a command in the root and returns its exit status. `stdout: 'stderr'` keeps standard output for the command to come,
 * and with `'on failure'` a command that succeeds prints nothing.
 */
export function status(command, args, { stdout = 'inherit', variables, cwd = root } = {}) {
  const outputs = { inherit: [1, 2], stderr: [2, 2], 'on failure': ['pipe', 'pipe'] }[stdout]
  // On Windows npm is a batch file. A shell would split other paths at their blanks.
  const shell = process.platform === 'win32' && command === 'npm'
  const result = spawnSync(command, shell ? args.map((arg) => `"${arg}"`) : args, {
    cwd,
    stdio: ['inherit', ...outputs],
    env: { ...env, ...variables },
    maxBuffer: 1 << 26,
    shell,
  })
  if (result.error) throw result.error
  if (result.status !== 0 && stdout === 'on failure') process.stderr.write(`${result.stdout}${result.stderr}`)
  return result.status ?? 1
}

/** As `status`, but ends this process when the command fails. */
export function run(command, args, options) {
  const code = status(command, args, options)
  if (code !== 0) process.exit(code)
}

/** Command line of the pinned pnpm; fetches it if need be. */
export function pnpmCommand(args) {
  const wanted = packageJson(root).packageManager.split('@')[1]
  const home = join(toolsDir, 'node_modules', 'pnpm')
  const have = existsSync(join(home, 'package.json')) ? packageJson(home).version : undefined
  if (have !== wanted) {
    console.error(`fetching pnpm ${wanted} into .tools/`)
    const quiet = ['--no-save', '--no-audit', '--no-fund', '--loglevel=error']
    // The root's .npmrc says otherwise.
    const forReal = '--no-package-lock-only'
    run('npm', ['install', '--prefix', toolsDir, forReal, ...quiet, `pnpm@${wanted}`], { stdout: 'stderr' })
  }
  return [process.execPath, [join(home, 'bin', 'pnpm.mjs'), ...args]]
}

export function pnpm(args, options) {
  run(...pnpmCommand(args), options)
}

if (import.meta.main) pnpm(process.argv.slice(2))
