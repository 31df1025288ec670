// Decides from .ci/plan.json which tests a run of CI has. See CONTRIBUTING.md#what-a-run-of-ci-tests.
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/**
 * @typedef {Record<string, number>} Part Seconds that each test file takes, by the path of its source.
 * @typedef {{ seconds: number, files: string[], title?: string }} Sample Files of the third tier, or one test of a file.
 * @typedef {{ counter: number, always: Part, others: Part, samples: Sample[] }} Plan
 */

const root = new URL('..', import.meta.url)
const readJson = (path) => JSON.parse(readFileSync(new URL(path, root), 'utf8'))

export const planPath = fileURLToPath(new URL('.ci/plan.json', root))
/** @returns {Plan} */
export const readPlan = () => readJson('.ci/plan.json')

/** Number of files that run at once, for two cores: many tests wait for leases, disks or the registry. */
export const workers = 4
/** Maximum listed seconds of each part of a run. Installation, checks, `npm test` and the simulator take the rest of 15 minutes. */
export const secondsMax = { always: 320, nearest: 200, sample: 220 }
export const shardCount = 5

/** @type {(source: string) => string} */
export const compiledPath = (source) => source.replace(/^(.*)\/src\/|^(\w+)\//, '$1$2/dist/').replace(/ts$/, 'js')

/** @type {(folder: string) => string[]} */
const testFilesIn = (folder) =>
  readdirSync(new URL(folder, root), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    if (entry.isDirectory()) return /^(node_modules|dist|bundle)$/.test(entry.name) ? [] : testFilesIn(path)
    return path.endsWith('.test.ts') ? [path] : []
  })

/** All test files, by the first tier that has them. */
export function testFiles() {
  const thirdTier = Object.keys(readJson('test/beyond-ci.json'))
  /** @type {Record<'first' | 'second' | 'third', string[]>} */
  const files = { first: [], second: [], third: [] }
  for (const path of ['apps', 'bench', 'packages', 'test'].flatMap(testFilesIn))
    if (thirdTier.some((end) => path.endsWith(`/${end}`))) files.third.push(path)
    else if (/\.(slow|process|cluster|chaos)\.test\.ts$/.test(path)) files.second.push(path)
    else files.first.push(path)
  return files
}

/** @type {(entry: [path: string, seconds: number]) => number} */
const shareOf = ([path, seconds]) => (path.endsWith('.cluster.test.ts') ? seconds : seconds / workers)

/**
 * Estimated duration of a part. Files that start a cluster run one at a time.
 *
 * @type {(part: Part) => number}
 */
export const secondsOf = (part) => Math.round(Object.entries(part).reduce((sum, entry) => sum + shareOf(entry), 0))

/** @type {(part: Part) => [path: string, seconds: number][]} */
const longestFirst = (part) => Object.entries(part).sort((a, b) => shareOf(b) - shareOf(a))

/**
 * Divides a part into shards of about equal duration.
 *
 * @param {Part} part
 * @returns {Part[]}
 */
export function shardsOf(part) {
  const shards = Array.from({ length: shardCount }, () => ({}))
  for (const [path, seconds] of longestFirst(part))
    shards.reduce((a, b) => (secondsOf(b) < secondsOf(a) ? b : a))[path] = seconds
  return shards
}

/**
 * The files that differ from the commit that gave `counter` its previous value: those of the last finished issue, and all since.
 *
 * @returns {string[]}
 */
export function changedFiles() {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).match(/.+/g) ?? []
  const since = git('log', '-2', '--format=%H', '-G"counter"', '--', planPath).at(-1)
  return [...git('diff', '--name-only', since), ...git('ls-files', '--others', '--exclude-standard')]
}

/**
 * The files of a part that are nearest to the changed ones, and fit into `seconds`. A changed test comes first, then those in
 * the folder of a changed file, then those one folder further. Equally near files take turns by `counter`.
 *
 * @param {Part} part
 * @param {string[]} changed
 * @param {number} counter
 * @param {number} seconds
 * @returns {string[]}
 */
export function nearestFiles(part, changed, counter, seconds) {
  const enclosing = (path) => path.split('/').map((_, i, names) => names.slice(0, i + 1).join('/'))
  const touched = new Set(changed.flatMap(enclosing))
  const distanceOf = (path) => enclosing(path).filter((each) => !touched.has(each)).length
  const turnOf = (path) => hash('sha1', `${counter} ${path}`)
  const ranked = Object.entries(part).sort(
    ([a], [b]) => distanceOf(a) - distanceOf(b) || turnOf(a).localeCompare(turnOf(b)),
  )
  const chosen = []
  let left = seconds
  for (const entry of ranked)
    if (shareOf(entry) <= left) {
      left -= shareOf(entry)
      chosen.push(entry[0])
    }
  return chosen
}

/**
 * The long tests and seeds of one run.
 *
 * @param {Plan} plan
 * @param {string} [shard] A number from 1, or `all`, in place of the files nearest to the change.
 * @param {() => string[]} [changed]
 */
export function selectRun({ counter, always, others, samples }, shard, changed = changedFiles) {
  const shards = shardsOf(others).filter((_, i) => shard === 'all' || shard === String(i + 1))
  if (shard !== undefined && shards.length === 0)
    throw new RangeError(`--shard takes 1 to ${shardCount} or all, not "${shard}"`)
  const chosen =
    shard === undefined ? nearestFiles(others, changed(), counter, secondsMax.nearest) : shards.flatMap(Object.keys)
  return {
    files: [...Object.keys(always), ...chosen],
    leftOut: Object.fromEntries(Object.entries(others).filter(([path]) => !chosen.includes(path))),
    // The first ten seeds are in every run.
    simulatorSeeds: [11 + 20 * counter, 30 + 20 * counter],
    sample: shard === 'all' ? { ...samples[counter % samples.length], seed: counter + 1 } : undefined,
  }
}

/**
 * The plan for these files of the second tier. A new file goes to `others`.
 *
 * @param {Plan} plan
 * @param {string[]} files
 * @param {Part} measured Must have each new file.
 * @returns {Plan}
 */
export function updatedPlan(plan, files, measured) {
  const seconds = { ...plan.always, ...plan.others, ...measured }
  const partOf = (paths) => Object.fromEntries(paths.toSorted().map((path) => [path, seconds[path]]))
  const { always = [], others = [] } = Object.groupBy(files, (path) => (path in plan.always ? 'always' : 'others'))
  return { ...plan, always: partOf(always), others: partOf(others) }
}
