// Plugins that make Stryker try a sample in random order, with the nearest tests first. Stryker loads this file by its path.
import { relative, sep } from 'node:path'
import { type Checker, type CheckResult, CheckStatus } from '@stryker-mutator/api/check'
import type { Mutant, MutantResult, MutantStatus } from '@stryker-mutator/api/core'
import { declareFactoryPlugin, type Injector, type PluginContext, PluginKind } from '@stryker-mutator/api/plugin'
import type { Reporter } from '@stryker-mutator/api/report'
import { DryRunStatus, MutantRunStatus, type TestRunner } from '@stryker-mutator/api/test-runner'
import { strykerPlugins as vitestPlugins } from '@stryker-mutator/vitest-runner'
import type { Outcome } from './mutation-report.js'
import { quickestCoverage } from './quickest-tests.js'
import { mutantId, readJob } from './stryker-job.js'

const job = readJob()
const pathOf = (fileName: string): string => relative(process.cwd(), fileName).replaceAll(sep, '/')
const idOf = ({ fileName, location, replacement }: Mutant): string => mutantId(pathOf(fileName), location, replacement)

/**
 * Stryker instruments ranges of code, and so finds more mutants than the sample has. This checker rejects the others.
 * Its groups also give the order, which would otherwise be that of the files.
 */
function sampleChecker(): Checker {
  const ranks = new Map(job.order.map((id, rank) => [id, rank]))
  const rankOf = (mutant: Mutant): number => ranks.get(idOf(mutant)) ?? ranks.size
  const rejected: CheckResult = { status: CheckStatus.CompileError, reason: 'not in the sample' }
  return {
    init: async () => {},
    // Stryker orders the results of one group by id, so each mutant needs its own.
    group: async (mutants) => mutants.toSorted((a, b) => rankOf(a) - rankOf(b)).map(({ id }) => [id]),
    check: async (mutants) =>
      Object.fromEntries(
        mutants.map((each) => [each.id, ranks.has(idOf(each)) ? { status: CheckStatus.Passed } : rejected]),
      ),
  }
}

/** Stryker's runner for vitest. It shares two variables with vitest.mutation.config.ts, which runs in the same process. */
function nearestTestsRunner(injector: Injector<PluginContext>): TestRunner {
  const runner = injector.injectFunction(vitestPlugins[0]!.factory)
  return {
    capabilities: () => runner.capabilities(),
    init: async () => runner.init?.(),
    dispose: async () => runner.dispose?.(),
    async dryRun(options) {
      const result = await runner.dryRun(options)
      if (result.status !== DryRunStatus.Complete || result.mutantCoverage === undefined) return result
      return { ...result, mutantCoverage: quickestCoverage(result.mutantCoverage, result.tests, job.testMsMax) }
    },
    async mutantRun(options) {
      Object.assign(process.env, { CASKADE_MUTATED_FILE: pathOf(options.sandboxFileName), CASKADE_FAILED_FILE: '' })
      // Each run has a new process, so the mutant can be active from its start.
      const result = await runner.mutantRun({ ...options, mutantActivation: 'static' })
      // Stryker's runner overlooks a test file that fails outside of its tests, such as while it is imported.
      const failed = process.env.CASKADE_FAILED_FILE!
      if (result.status !== MutantRunStatus.Survived || failed === '') return result
      return { status: MutantRunStatus.Killed, killedBy: [], failureMessage: `${failed} has failed`, nrOfTests: 0 }
    },
  }
}
nearestTestsRunner.inject = ['$injector'] as ['$injector']

/** `RuntimeError` is an uncaught error or a crash of the tests, which fails an ordinary run too. */
const outcomes: Partial<Record<MutantStatus, Outcome>> = {
  Killed: 'killed',
  RuntimeError: 'killed',
  Timeout: 'timeout',
  Survived: 'survived',
  NoCoverage: 'uncovered',
}

/** Sends each outcome to the command at once, so that none is lost when the time limit ends Stryker. */
const parentReporter = (): Reporter => ({
  onMutantTested({ status, fileName, location: { start, end }, replacement }: MutantResult) {
    // Reports count lines and columns from 1.
    const fromZero = ({ line, column }: typeof start): typeof start => ({ line: line - 1, column: column - 1 })
    const id = mutantId(pathOf(fileName), { start: fromZero(start), end: fromZero(end) }, replacement!)
    if (status in outcomes) process.send!([id, outcomes[status]])
  },
})

export { strykerValidationSchema } from '@stryker-mutator/vitest-runner'
export const strykerPlugins: unknown[] = [
  declareFactoryPlugin(PluginKind.Checker, 'sample', sampleChecker),
  declareFactoryPlugin(PluginKind.TestRunner, 'nearest', nearestTestsRunner),
  declareFactoryPlugin(PluginKind.Reporter, 'parent', parentReporter),
]
