import { resolve } from 'node:path'
import { defineConfig, type TestUserConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { compiledPath, readPlan, workers } from './scripts/ci-plan.mjs'
import beyondCi from './test/beyond-ci.json' with { type: 'json' }

// The suffix of a test file says how it runs. `npm test` has only the project `quick`.
//
//   x.test.ts           runs in the test's process, and takes some seconds at most
//   x.slow.test.ts      runs in the test's process, and takes longer
//   x.process.test.ts   starts other processes
//   x.cluster.test.ts   starts a cluster of processes
//   x.chaos.test.ts     starts up to 16 nodes and their clients

/** The directory of the only package to test. scripts/test-package.mjs sets it. */
const onlyPackage = process.env.CASKADE_TEST_PACKAGE
const directories = onlyPackage
  ? [`${onlyPackage}/dist`]
  : ['{packages,apps}/*/dist', 'bench/{dist,peers/dist}', 'test/dist']
const filesWith = (suffix: string) => directories.map((directory) => `${directory}/**/*${suffix}.test.js`)

const compiled = (end: string) => `**/${end.replace(/ts$/, 'js')}`
const leftOut = process.env.CASKADE_TEST_CI === '1' ? Object.keys(beyondCi).map(compiled) : []

/** These measure or change their process, so each gets a new one. */
const apart = [
  '{resp-bounds,held-disks,lsm-scan,soak,dedicated,job-priority}.slow',
  '{test-cluster,surroundings,node-storage,open,worker-pool,mmap,descriptors,refusals,collections-differential}.process',
].flatMap((name) => directories.map((directory) => `${directory}/**/${name}.test.js`))

/** The test processes keep all cores busy, so V8's helper threads only add CPU time. */
const execArgv = ['--single-threaded-gc']

export const project = (name: string, { exclude = [], ...options }: TestUserConfig) => ({
  test: {
    name,
    exclude: [...exclude, ...leftOut, '**/node_modules/**'],
    setupFiles: [
      'test/dist/failures/kept-failures.js',
      'test/dist/failures/broken-invariants.js',
      'test/dist/failures/leaks.js',
      'test/dist/failures/incomplete-log-lines.js',
      'test/dist/support/property-seed.js',
      'test/dist/support/patient-waits.js',
      'test/dist/support/equal-bytes.js',
      'test/dist/support/overwritten-reads.js',
      'test/dist/support/short-writes.js',
    ],
    // Node loads compiled modules itself, which takes half as long.
    server: { deps: { external: [/\/dist\/(?!.*\.test\.js)/] } },
    env: {
      // The client of S3 must never ask the cloud's metadata service for credentials.
      AWS_EC2_METADATA_DISABLED: 'true',
      // Otherwise each stop of a node would wait for the idle connections of `fetch`. Tests of that wait set their own.
      CASKADE_TEST_CLOSE_GRACE_MS: '0',
      // By default npm repeats an unanswered request only after 300 s, when the test has ended.
      npm_config_fetch_timeout: '60000',
    },
    pool: 'forks',
    execArgv,
    // Files share processes, because loading and optimizing the code again takes longer than most of them run.
    isolate: false,
    // These limits only end what hangs. Beside three other files, a test takes over three times as long as by itself.
    testTimeout: 300_000,
    expect: { poll: { timeout: 140_000 } },
    // A hook of kept-failures.ts removes the directories of a test file, which may have tens of thousands of files.
    hookTimeout: 300_000,
    ...options,
  },
})

const { always, others } = readPlan()
/** Knowing no durations in a fresh clone, vitest would begin with the largest files. */
const listedSeconds = new Map(
  [always, others].flatMap(Object.entries).map(([path, seconds]) => [resolve(compiledPath(path)), seconds]),
)
const projectOrder = ['quick', 'long', 'apart']

/** If a long file began last, the other workers would be idle. A worker keeps its process only within a project. */
class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]) {
    const rank = ({ project }: TestSpecification) => projectOrder.indexOf(project.name)
    const seconds = ({ moduleId }: TestSpecification) => listedSeconds.get(resolve(moduleId)) ?? 0
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b) || seconds(b) - seconds(a))
  }
}

// Tests run as compiled: workers, bins and packages are then the very files that ship.
export default defineConfig({
  test: {
    projects: [
      project('quick', { include: filesWith(''), exclude: filesWith('.{slow,process,cluster,chaos}') }),
      project('long', { include: filesWith('.{slow,process}'), exclude: apart }),
      project('apart', { include: apart, isolate: true }),
      // Real nodes have the deadlines of the product. Beside another file they get so little of two cores that they take each
      // other for dead. So these files run last, one at a time.
      project('clusters', {
        include: filesWith('.cluster'),
        sequence: { groupOrder: 1 },
        maxWorkers: 1,
        isolate: true,
      }),
      project('chaos', { include: filesWith('.chaos'), sequence: { groupOrder: 2 }, maxWorkers: 1 }),
    ],
    maxWorkers: workers,
    sequence: { sequencer: LongFilesFirst },
  },
})
