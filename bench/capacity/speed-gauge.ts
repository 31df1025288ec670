// The speed of a virtual machine can change by half within a minute, and the search for a rate takes several. So each
// trial's rate is scaled by the speed of a reference server, which the measured server's state does not affect.
import { mainUsOf, type Round } from '../cluster/rounds.js'
import { inTurns, median, medianRatio, rounded } from '../runner/index.js'
import { atFullSpeed, type Measure } from './capacity-run.js'
import type { Subject } from './subjects.js'

export interface Baseline {
  /** Of the measured server at full speed. */
  readonly rounds: Round[]
  /** Makes trials run this load, at a rate that is corrected for the machine's change of speed since `rounds`. */
  scaled(measure: Measure): Measure
}

/** The sender's and the server's time for an operation, which show the speeds of both cores, as a geometric mean. */
const bothCoresUsOf = ({ mainUs, machine, opsPerSec }: Round): number =>
  Math.sqrt((mainUs * 1e6 * machine.senderCores) / opsPerSec)

/**
 * Measures pipelines of 16 or single HTTP requests, in rounds of `seconds`. Real peers work as much as the subject, so
 * with `hasRealPeers` the speed of their core counts too.
 */
export async function measureBaseline(
  subject: Subject,
  reference: Subject,
  { seconds, isHttp, hasRealPeers }: { seconds: number; isHttp: boolean; hasRealPeers: boolean },
): Promise<Baseline> {
  // The reference only reads, so that it leaves no work behind for its workers.
  const roundOf = (server: Subject): Promise<Round> =>
    atFullSpeed(server, seconds, isHttp ? 1 : 16, isHttp, server === reference ? 1 : undefined)
  const [rounds, ofReference] = await inTurns([subject, reference], { rounds: 9, warmUps: 2 }, roundOf)
  const usOf = hasRealPeers ? bothCoresUsOf : mainUsOf
  const referenceUs = median(rounds!.map(mainUsOf)) / medianRatio(rounds!.map(mainUsOf), ofReference!.map(usOf))
  return {
    rounds: rounds!,
    scaled: (measure) => async (trial) => {
      const speed = referenceUs / usOf(await roundOf(reference))
      const result = await measure({ ...trial, isHttp, perSecond: speed * trial.perSecond })
      result.figures.speed = rounded(speed)
      return result
    },
  }
}
