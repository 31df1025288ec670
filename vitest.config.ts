import { defineConfig, type TestUserConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

// The suffix of a test file says how it runs. `npm test` has only the project `quick`.
//
//   x.test.ts           runs in the test's process, and takes some seconds at most
//   x.slow.test.ts      runs in the test's process, and takes longer or measures that process
//   x.process.test.ts   starts other processes
//   x.cluster.test.ts   starts a cluster of processes
//   x.chaos.test.ts     starts up to 16 nodes and their clients

const directories = ['{packages,apps}/*/dist', 'bench/{dist,peers/dist}', 'test/dist']
const filesWith = (suffix: string) => directories.map((directory) => `${directory}/**/*${suffix}.test.js`)

const project = (name: string, { exclude = [], ...options }: TestUserConfig) => ({
  test: {
    name,
    exclude: [...exclude, '**/node_modules/**'],
    setupFiles: [
      'test/dist/failures/kept-failures.js',
      'test/dist/property-seed.js',
      'test/dist/equal-bytes.js',
      'test/dist/overwritten-reads.js',
    ],
    // Node loads compiled modules itself, which takes half as long.
    server: { deps: { external: [/\/dist\/(?!.*\.test\.js)/] } },
    pool: 'forks',
    testTimeout: 150_000,
    hookTimeout: 60_000,
    ...options,
  },
})

/** Knowing no durations in a fresh clone, vitest begins with the largest files. These are small, and run for long. */
const longFiles = /\/(simulator\/|deliberate-bugs\.|store-suite-)/

/** If a long file began last, the other workers would be idle meanwhile. */
class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]) {
    const rank = ({ moduleId }: TestSpecification) => Number(!longFiles.test(moduleId))
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

// Tests run as compiled: workers, bins and packages are then the very files that ship.
export default defineConfig({
  test: {
    projects: [
      // These files share processes, because loading and optimizing the code again takes longer than most of them run.
      project('quick', { include: filesWith(''), exclude: filesWith('.{slow,process,cluster,chaos}'), isolate: false }),
      project('slow', { include: filesWith('.slow') }),
      project('processes', { include: filesWith('.process') }),
      // Real nodes have the deadlines of the product. Beside other files they get too little of two cores, so they run last.
      project('clusters', { include: filesWith('.cluster'), sequence: { groupOrder: 1 }, maxWorkers: 2 }),
      project('chaos', { include: filesWith('.chaos'), sequence: { groupOrder: 2 }, maxWorkers: 1 }),
    ],
    // For two cores: many tests wait for leases, disks or the registry.
    maxWorkers: 3,
    sequence: { sequencer: LongFilesFirst },
  },
})
