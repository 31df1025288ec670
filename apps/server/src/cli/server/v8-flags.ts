import { spawnSync } from 'node:child_process'

/** Node's exit code for an unknown option. */
const invalidArgument = 9

/**
 * Whether this Node's V8 lacks a flag, such as `--max-semi-space-size=1`. Node has no API for that, and setting an
 * unknown flag prints an error instead of throwing. So this function passes the flag to `node --version`, which takes a
 * few milliseconds. It returns false if it cannot start that process.
 */
export function lacksV8Flag(flag: string): boolean {
  if (process.permission?.has('child') === false) return false
  const env = { ...process.env, NODE_OPTIONS: undefined }
  return (
    spawnSync(process.execPath, [flag, '--version'], { stdio: 'ignore', env, timeout: 5000 }).status === invalidArgument
  )
}
