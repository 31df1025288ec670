import { defineConfig, type TestUserConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import beyondCi from './test/beyond-ci.json' with { type: 'json' }

// The suffix of a test file says how it runs. `npm test` has only the project `quick`.
//
//   x.test.ts           runs in the test's process, and takes some seconds at most
//   x.slow.test.ts      runs in the test's process, and takes longer
//   x.process.test.ts   starts other processes
//   x.cluster.test.ts   starts a cluster of processes
//   x.chaos.test.ts     starts up to 16 nodes and their clients

const directories = ['{packages,apps}/*/dist', 'bench/{dist,peers/dist}', 'test/dist']
const filesWith = (suffix: string) => directories.map((directory) => `${directory}/**/*${suffix}.test.js`)

const compiled = (end: string) => `**/${end.replace(/ts$/, 'js')}`
const leftOut = process.env.CASKADE_TEST_CI === '1' ? Object.keys(beyondCi).map(compiled) : []

/** These measure or change their process, so each gets a new one. */
const apart = [
  '{resp-bounds,held-disks,lsm-scan,soak}.slow',
  '{test-cluster,surroundings,node-storage,open,worker-pool,mmap,descriptors,refusals,collections-differential}.process',
].flatMap((name) => directories.map((directory) => `${directory}/**/${name}.test.js`))

/** Its first hook packs and installs all packages, which takes several times as long beside other files. */
const packing = 'test/dist/packed/packages.process.test.js'

const project = (name: string, { exclude = [], ...options }: TestUserConfig) => ({
  test: {
    name,
    exclude: [...exclude, ...leftOut, '**/node_modules/**'],
    setupFiles: [
      'test/dist/failures/kept-failures.js',
      'test/dist/property-seed.js',
      'test/dist/patient-waits.js',
      'test/dist/equal-bytes.js',
      'test/dist/overwritten-reads.js',
    ],
    // Node loads compiled modules itself, which takes half as long.
    server: { deps: { external: [/\/dist\/(?!.*\.test\.js)/] } },
    env: {
      // The client of S3 must never ask the cloud's metadata service for credentials.
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: 'true',
      // By default npm repeats an unanswered request only after 300 s, when the test has ended.
      npm_config_fetch_timeout: '60000',
    },
    pool: 'forks',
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

/** Knowing no durations in a fresh clone, vitest begins with the largest files. These are small, and run for long. */
const longFiles = /\/(simulator\/seeds|documentation|redis-units|agreement|rolling-upgrade|power-cut\.)/
const projectOrder = ['quick', 'long', 'apart']

/** If a long file began last, the other workers would be idle. A worker keeps its process only within a project. */
class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]) {
    const rank = ({ project, moduleId }: TestSpecification) =>
      2 * projectOrder.indexOf(project.name) + Number(!longFiles.test(moduleId))
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

// Tests run as compiled: workers, bins and packages are then the very files that ship.
export default defineConfig({
  test: {
    projects: [
      project('quick', { include: filesWith(''), exclude: filesWith('.{slow,process,cluster,chaos}') }),
      project('long', { include: filesWith('.{slow,process}'), exclude: [...apart, packing] }),
      project('apart', { include: apart, isolate: true }),
      // Real nodes have the deadlines of the product. Beside another file they get so little of two cores that they take each
      // other for dead. So these files run last, one at a time.
      project('clusters', {
        include: [...filesWith('.cluster'), packing],
        sequence: { groupOrder: 1 },
        maxWorkers: 1,
        isolate: true,
      }),
      project('chaos', { include: filesWith('.chaos'), sequence: { groupOrder: 2 }, maxWorkers: 1 }),
    ],
    // For two cores: many tests wait for leases, disks or the registry.
    maxWorkers: 4,
    sequence: { sequencer: LongFilesFirst },
  },
})
