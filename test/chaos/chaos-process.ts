import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'

const main = fileURLToPath(new URL('chaos-main.js', import.meta.url))

/** Starts `npm run chaos` with these arguments. */
export function chaos(args: string, env: Record<string, string> = {}) {
  const child = spawn(process.execPath, [main, ...args.split(' ')], { env: { ...process.env, ...env } })
  return { child, ended: Promise.all([once(child, 'exit'), text(child.stdout), text(child.stderr)]) }
}
