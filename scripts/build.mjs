// `npm run build`: the kernel, then every package, in order of dependence, through turbo's cache.
import './node-version.mjs'
import { join } from 'node:path'
import { pnpmCommand, root, status } from './pnpm.mjs'
import { install, packageDirectories, prune } from './prepare.mjs'

/** Returns the exit status of kernel.mjs. */
export const buildKernel = (...flags) => status(process.execPath, [join(root, 'scripts/kernel.mjs'), ...flags])

/** Returns an exit status. */
export function build() {
  if (buildKernel() !== 0) return 1
  for (const directory of packageDirectories()) prune(join(root, directory))
  // The compiler is a Go program. With more memory it spends much less time on collecting garbage.
  const variables = { GOGC: '800', GOMEMLIMIT: '1GiB' }
  return status(...pnpmCommand(['exec', 'turbo', 'run', 'build', '--output-logs=errors-only']), { variables })
}

if (import.meta.main) {
  install('*')
  process.exitCode = build()
}
