/* Deliberate bugs in conditional writes, which span the server and the cluster. See `chaos/bug-main.ts`. */

import { lowestProtocol } from '@caskade/cluster/internal'
import type { WriteFault } from '../faults/targeted.js'
import type { Plan } from '../plans/plan.js'

interface ConditionBug {
  readonly title: string
  readonly file: string
  readonly text: string
  readonly instead: string
  /** The search begins with this seed, which has found the bug before. */
  readonly seed: number
  /** Set for a bug in code that runs only until an upgrade is finished. */
  readonly protocol?: number
  /** Selects the plans to search, if only few can show the bug. */
  readonly suits?: (plan: Plan) => boolean
}

const hasFault = ({ faults }: Plan, matches: (fault: WriteFault) => boolean): boolean =>
  faults.some(({ details }) => matches(details as WriteFault))

/** Health checks would correct the clock. */
const isCutOffAhead = (plan: Plan): boolean =>
  !plan.hasHealth && hasFault(plan, ({ how, clockAheadMs }) => how === 'cut' && clockAheadMs > 10_000)

/** While one replica mints all writes of a key, it refuses the second of two on one state. */
const losesMinter = (plan: Plan): boolean =>
  plan.replicas === 5 &&
  plan.conditions!.buckets.some(({ rule, n, w }) => rule === 'siblings' && n === 3 && w === 2) &&
  hasFault(plan, ({ whom }) => whom === 'replica')

export const conditionBugs: readonly ConditionBug[] = [
  {
    title: 'a deposed leader acknowledges a write',
    file: 'conditional-leader.js',
    text: `throw uncertainError("the key's leader has changed")`,
    instead: '',
    seed: 10,
  },
  {
    title: 'a new leader stamps below the old ceiling',
    file: 'reserved-stamps.js',
    text: 'ticksOf(previous.ceilingMs + 1)',
    instead: '0n',
    seed: 238,
    suits: isCutOffAhead,
  },
  {
    title: 'a new leader keeps the old step',
    file: 'reserved-stamps.js',
    text: 'stored.step + 1',
    instead: '1',
    seed: 10,
  },
  {
    title: 'a write uses the small quorum of its bucket',
    file: 'replication/minter.js',
    text: 'Math.max(w, bucket.w, conditionalQuorum(bucket))',
    instead: 'w || bucket.w',
    seed: 14,
  },
  {
    title: 'a replica mints again above a later stamp',
    file: 'replication/minter.js',
    text: 'const isConditional = write.conditional !== undefined ||',
    instead: 'write.conditional = undefined; const isConditional =',
    seed: 10,
    protocol: lowestProtocol,
  },
  {
    title: 'the writes of one key do not wait for each other',
    file: 'conditional-leader.js',
    text: 'this.#queues.set(name, queue)',
    instead: '',
    seed: 766,
    suits: losesMinter,
  },
  {
    title: 'a command gets its reply before the write of its batch is acknowledged',
    file: 'conditional-leader.js',
    text: 'if (batch.fetched.isWritten)',
    instead: 'if (batch.fetched.isWritten && executed.length === 0)',
    seed: 3,
  },
  {
    title: 'the commands of a pipeline are sent again after an unknown outcome',
    file: 'conditional-run.js',
    text: 'pipeline.length <= 1',
    instead: 'true',
    seed: 2,
  },
  {
    title: 'a postponed EXEC keeps its write',
    file: 'conditions/command-batch.js',
    text: 'store.atomic(run)',
    instead: 'run()',
    seed: 20,
  },
]
