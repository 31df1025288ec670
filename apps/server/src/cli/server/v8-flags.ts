import { spawnSync } from 'node:child_process'

/**
 * Whether this Node's V8 lacks a flag, such as `--max-semi-space-size`. Node has no API for that, and setting an unknown
 * flag prints an error instead of throwing. So this function reads `node --v8-options`, which takes about 50 ms. It
 * returns false if it cannot get that list.
 */
export function lacksV8Flag(flag: string): boolean {
  if (process.permission?.has('child') === false) return false
  const env = { ...process.env, NODE_OPTIONS: undefined }
  const { status, stdout } = spawnSync(process.execPath, ['--v8-options'], { encoding: 'latin1', env, timeout: 5000 })
  return status === 0 && !stdout.includes(`  ${flag} `)
}
