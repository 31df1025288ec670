// The cores and the memory of each of ten machines at the design load. Each figure stands between `<!-- cores FLAGS -->`
// or `<!-- memory FLAGS -->` and `<!-- end -->`.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { caskadePath } from '@caskade/server/processes'
import { root } from './results.js'

export const coreCountPaths: string[] = ['README.md', 'docs/operations/sizing.md'].map((path) => join(root, path))

type Estimate = Record<'cores' | 'memory', string>

const designLoad = 'size --keys 1000000000 --ops 1000000 --machine-count 10 --output json'
const estimates = new Map<string, Estimate>()

/** From the built command, so new figures in its source count only after a build. */
function estimateWith(flags: string): Estimate {
  const args = [caskadePath, ...`${designLoad} ${flags}`.split(' ')]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  // A cluster has at most 1,024 nodes.
  if (stderr.includes('are not enough')) return { cores: 'over 100', memory: 'unknown' }
  if (status !== 0) throw new Error(stderr)
  const { cores, memoryBytes } = JSON.parse(stdout).each
  return { cores: String(cores), memory: `${Math.round(memoryBytes / 2 ** 30)} GiB` }
}

export const withCoreCounts = (page: string): string =>
  page.replace(
    /(<!-- (cores|memory) (.+?) -->)[^<]*(<!-- end -->)/g,
    (_, start, figure: keyof Estimate, flags, end) => {
      if (!estimates.has(flags)) estimates.set(flags, estimateWith(flags))
      return start + estimates.get(flags)![figure] + end
    },
  )
