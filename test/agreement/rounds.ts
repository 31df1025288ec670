import type { AgreementRun } from './agreement-run.js'
import { modelOf } from './contents.js'
import type { Fault } from './ground.js'
import { createIndexes, indexNames } from './index-checks.js'
import { passHour } from './process-clock.js'

/** The history waits until the clocks have passed its times, so a larger error only takes longer. */
const clockErrorMs = 3000

/** What can happen between two comparisons, by its name. More writes follow each. */
export function roundsOf(run: AgreementRun): Record<string, () => Promise<void>> {
  const { ground, random } = run
  const withFault = (fault: Fault) => async () => {
    await fault.prepare?.()
    if (random.chance(0.7)) run.startRunner()
    else await run.backup.stop()
    run.allow(fault.allows)
    await run.write(fault)
  }
  const withClockError = (ms: number) => async () => {
    await run.write({ strike: async () => ground.setClockError(ms) })
    ground.setClockError(0)
    if (random.chance(0.5)) await run.write(ground.faults.restart)
  }
  return {
    ...Object.fromEntries(Object.entries(ground.faults).map(([name, fault]) => [name, withFault(fault)])),
    'clock ahead': withClockError(clockErrorMs),
    'clock behind': withClockError(-clockErrorMs),
    'new index': withFault({
      async strike() {
        await ground.indexes.drop(random.pick(indexNames))
        await createIndexes(ground.indexes)
      },
    }),
    async expiry() {
      passHour()
    },
    async 'deletion of all'() {
      await ground.deleteAll()
      run.expectRecords(new Map())
    },
    ...(ground.takesRestores === true && {
      async 'restore in place'() {
        const saved = modelOf(run.contents)
        await run.backup.stop()
        await run.write()
        await ground.deleteAll()
        await run.backup.restoreInto(ground.database)
        run.expectRecords(saved)
      },
    }),
    async 'going back'() {
      const copied = modelOf(run.contents)
      run.allow('reset')
      const putBack = await ground.copyFiles()
      await run.write()
      await run.compare()
      if (random.chance(0.5)) await run.backup.stop()
      run.allow('loss')
      await putBack()
      run.expectRecords(copied)
    },
  }
}
