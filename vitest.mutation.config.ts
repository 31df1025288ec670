// The configuration with which `npm run mutate` runs tests, in its copy of the checkout. See test/mutation/stryker-plugins.ts.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { project } from './vitest.config.ts'

const { tests }: { tests: Record<string, string[]> } = JSON.parse(readFileSync('stryker-job.json', 'utf8'))

/** Keeps only the tests of the mutated file, in their order. */
class NearestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const nearest = tests[process.env.CASKADE_MUTATED_FILE ?? '']
    return nearest?.flatMap((path) => files.filter(({ moduleId }) => resolve(moduleId) === resolve(path))) ?? files
  }
}

const { test } = project('mutation', { include: [...new Set(Object.values(tests).flat())] })

export default defineConfig({
  // Stryker's runner asks for worker threads, in which tests cannot call `process.chdir`.
  plugins: [{ name: 'forks', configureVitest: ({ project }) => void Object.assign(project.config, { pool: 'forks' }) }],
  test: {
    ...test,
    setupFiles: [...test.setupFiles, 'test/dist/mutation/bug-skip.js'],
    sequence: { sequencer: NearestFirst },
    reporters: [
      {
        onTestModuleEnd(file) {
          if (file.state() === 'failed') process.env.CASKADE_FAILED_FILE = file.moduleId
        },
      },
    ],
  },
})
