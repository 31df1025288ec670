// The cores of each of ten machines at the design load. Each count stands between `<!-- cores FLAGS -->` and `<!-- end -->`.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { caskadePath } from '@caskade/server/processes'
import { root } from './results.js'

export const coreCountPaths: string[] = ['README.md', 'docs/operations/sizing.md'].map((path) => join(root, path))

const designLoad = 'size --keys 1000000000 --ops 1000000 --machine-count 10 --output json'
const counts = new Map<string, string>()

/** From the built command, so new figures in its source count only after a build. */
function coresWith(flags: string): string {
  if (!counts.has(flags)) {
    const args = [caskadePath, ...`${designLoad} ${flags}`.split(' ')]
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    if (status === 0) counts.set(flags, String(JSON.parse(stdout).each.cores))
    // A cluster has at most 1,024 nodes.
    else if (stderr.includes('are not enough')) counts.set(flags, 'over 100')
    else throw new Error(stderr)
  }
  return counts.get(flags)!
}

export const withCoreCounts = (page: string): string =>
  page.replace(/(<!-- cores (.+?) -->)[^<]*(<!-- end -->)/g, (_, start, flags, end) => start + coresWith(flags) + end)
