import type { AgreementRun } from './agreement-run.js'
import { modelOf } from './contents.js'
import type { Fault } from './deployment.js'
import { createIndexes, indexNames } from './index-checks.js'
import { passHour } from './process-clock.js'

/** The history waits until the clocks have passed its times, so a larger error only takes longer. */
const clockErrorMs = 3000

/** What can happen between two comparisons, by its name. More writes follow each. */
export function roundsOf(run: AgreementRun): Record<string, () => Promise<void>> {
  const { ground: deployment, random } = run
  const withFault = (fault: Fault) => async () => {
    await fault.prepare?.()
    if (random.chance(0.7)) run.startRunner()
    else await run.backup.stop()
    run.allow(fault.allows)
    await run.write(fault)
  }
  const withClockError = (ms: number) => async () => {
    await run.write({ strike: async () => deployment.setClockError(ms) })
    deployment.setClockError(0)
    if (random.chance(0.5)) await run.write(deployment.faults.restart)
  }
  return {
    ...Object.fromEntries(Object.entries(deployment.faults).map(([name, fault]) => [name, withFault(fault)])),
    'clock ahead': withClockError(clockErrorMs),
    'clock behind': withClockError(-clockErrorMs),
    'new index': withFault({
      async strike() {
        await deployment.indexes.drop(random.pick(indexNames))
        await createIndexes(deployment.indexes)
      },
    }),
    async expiry() {
      passHour()
    },
    async 'deletion of all'() {
      await deployment.deleteAll()
      run.expectRecords(new Map())
    },
    ...(deployment.takesRestores === true && {
      async 'restore in place'() {
        const saved = modelOf(run.contents)
        await run.backup.stop()
        await run.write()
        await deployment.deleteAll()
        await run.backup.restoreInto(deployment.database)
        run.expectRecords(saved)
      },
    }),
    async 'going back'() {
      const copied = modelOf(run.contents)
      run.allow('reset')
      const putBack = await deployment.copyFiles()
      await run.write()
      await run.compare()
      if (random.chance(0.5)) await run.backup.stop()
      run.allow('loss')
      await putBack()
      run.expectRecords(copied)
    },
  }
}
