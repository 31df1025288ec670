// Decides from .ci/plan.json which tests a run of CI has. See CONTRIBUTING.md#shards.
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/**
 * @typedef {Record<string, number>} Part Seconds that each test file takes, by the path of its source.
 * @typedef {{ seconds: number, files: string[], title?: string }} Sample Files of the third tier, or one test of a file.
 * @typedef {{ counter: number, always: Part, shards: Part[], samples: Sample[] }} Plan
 */

const root = new URL('..', import.meta.url)
const readJson = (path) => JSON.parse(readFileSync(new URL(path, root), 'utf8'))

export const planPath = fileURLToPath(new URL('.ci/plan.json', root))
/** @returns {Plan} */
export const readPlan = () => readJson('.ci/plan.json')

/** Number of files that run at once, for two cores: many tests wait for leases, disks or the registry. */
export const workers = 4
/** Maximum listed seconds of each part of a run. Installation, checks, `npm test` and the simulator take the rest of 30 minutes. */
export const secondsMax = { always: 460, shard: 800, sample: 220 }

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

/**
 * The long tests and seeds of one run. Shards are numbered from 1.
 *
 * @param {Plan} plan
 * @param {string} [shard] A number or `all`, in place of the counter's shard.
 */
export function selectRun({ counter, always, shards, samples }, shard = String((counter % shards.length) + 1)) {
  const all = shards.map((_, i) => i + 1)
  const chosen = all.filter((number) => shard === 'all' || shard === String(number))
  if (chosen.length === 0) throw new RangeError(`--shard takes ${all.join(', ')} or all, not "${shard}"`)
  return {
    shards: chosen,
    shardsLeftOut: all.filter((number) => !chosen.includes(number)),
    files: [always, ...chosen.map((number) => shards[number - 1])].flatMap(Object.keys),
    // The first ten seeds are in every run.
    simulatorSeeds: [11 + 20 * counter, 30 + 20 * counter],
    sample: { ...samples[counter % samples.length], seed: counter + 1 },
  }
}

/**
 * The plan for these files of the second tier. Listed files stay in their parts, so that consecutive counters cover them all.
 * A new file goes to the shortest shard.
 *
 * @param {Plan} plan
 * @param {string[]} files
 * @param {Part} measured Must have each new file.
 * @returns {Plan}
 */
export function updatedPlan(plan, files, measured) {
  const parts = [plan.always, ...plan.shards].map((part) =>
    Object.fromEntries(files.filter((path) => path in part).map((path) => [path, measured[path] ?? part[path]])),
  )
  const added = files.filter((path) => !parts.some((part) => path in part)).map((path) => [path, measured[path]])
  for (const [path, seconds] of added.sort((a, b) => shareOf(b) - shareOf(a))) {
    const shortest = parts.slice(1).reduce((a, b) => (secondsOf(b) < secondsOf(a) ? b : a))
    shortest[path] = seconds
  }
  const [always, ...shards] = parts.map((part) => Object.fromEntries(Object.entries(part).sort()))
  return { ...plan, always, shards }
}
