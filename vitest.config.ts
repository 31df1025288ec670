import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

// `npm test` sets it: tests with the suffix `.slow.test` are left out, and other long ones do fewer rounds.
const isShort = process.env.CASKADE_TEST_SHORT === '1'

const longFiles = /(\.slow|\/(crash|model|small-volume|store-suite|documentation|redis-units))\.test\.js$/

/** In a fresh clone vitest knows no durations. If a long file began last, the other workers would be idle meanwhile. */
class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]) {
    const rank = ({ moduleId }: TestSpecification) => Number(!longFiles.test(moduleId))
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

// Tests run as compiled: workers, bins and packages are then the very files that ship.
export default defineConfig({
  test: {
    include: ['{packages,apps}/*/dist/**/*.test.js', 'bench/{dist,peers/dist}/**/*.test.js', 'test/dist/**/*.test.js'],
    exclude: ['**/node_modules/**', ...(isShort ? ['**/*.slow.test.js'] : [])],
    setupFiles: ['test/dist/property-seed.js', 'test/dist/equal-bytes.js'],
    // Node loads compiled modules itself, which takes half as long.
    server: { deps: { external: [/\/dist\/(?!.*\.test\.js)/] } },
    pool: 'forks',
    // For two cores: many tests wait for leases, disks or the registry.
    maxWorkers: 3,
    sequence: { sequencer: LongFilesFirst },
    testTimeout: 150_000,
    hookTimeout: 60_000,
  },
})
