import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { ciCases } from '@caskade/engine/testing'
import { test } from 'vitest'
import type { BugRun } from '../../testing/verify-with-bug.js'

const program = fileURLToPath(new URL('../../testing/verify-with-bug.js', import.meta.url))
const verdictOf = async (run: BugRun) =>
  (await promisify(execFile)(process.execPath, [program, JSON.stringify(run)], { timeout: 140_000 })).stdout

const noOrder = /FAILED .*\n +No order of the commands explains these results:\n +[\d.]+ to [\d.]+: client/

/** The bugs to inject, each with a pattern that the verification's output must match. */
const bugs: Record<string, [Omit<BugRun, 'roundsMax'>, RegExp]> = {
  'a leader answers reads without a lease': [
    {
      bug: ['leader-role.js', 'const hasLease = this.hasLease(replica, leaderState)', 'const hasLease = true'],
      cuts: true,
    },
    noOrder,
  ],
  'a write is answered before a majority has it': [
    {
      bug: [
        'leader-role.js',
        'reachedByMajority(leaderState.partitionConfig.owners',
        'reachedByMajority([this.#deps.self]',
      ],
      cuts: true,
    },
    noOrder,
  ],
  'a write is sent again although it may have run': [
    { bug: ['command-router.js', 'if (writes && mayHaveArrived)', 'if (false)'], cuts: true },
    noOrder,
  ],
  'commands do not see writes that are not committed yet': [
    { bug: ['command-view.js', 'if (pending !== undefined)', 'if (false)'] },
    /FAILED/,
  ],
  'EXEC does not look at watched keys': [
    { bug: ['operations.js', 'watched.some(', '[].some('] },
    /FAILED +Transactions/,
  ],
  'a part of a transaction is not in the history': [
    { bug: ['transaction-steps.js', 'view.addToHistory(writes)', ''], history: true },
    /FAILED +All readers/,
  ],
  'a quorum read of a multi-master bucket asks one owner': [
    { bug: ['get-coordinator.js', 'Math.min(r || bucket.r, bucket.n)', '1'], cuts: true, multiMaster: true },
    /FAILED +Multi-master.*\n +(stale-reads|backward-reads|resurrections|write-order)/,
  ],
  'conditional writes to a multi-master key run at the same time': [
    {
      bug: ['conditional-leader.js', 'this.#queues.set(name, queue)', ''],
      also: ['conditional-mint.js', 'isOutdated(write, context, record) {', 'isOutdated() { return false;'],
      multiMaster: true,
    },
    /FAILED +Each conditional.*\n.*(two acknowledged|more acknowledged)/,
  ],
  'a conditional write with an unknown outcome is reported as refused': [
    {
      bug: ['conditions/conditional-writes.js', 'throw uncertainError(', 'throw notRunError('],
      cuts: true,
      multiMaster: true,
    },
    /FAILED +Each conditional.*\n.*(a refused write took effect|increments can have taken effect)/,
  ],
}

test.for(ciCases(Object.entries(bugs), 3, 4, 7))(
  'the clients find over TCP: %s',
  async ([, [run, expected]], { expect }) => {
    expect(await verdictOf({ ...run, roundsMax: 40, until: expected.source })).toMatch(expected)
  },
)

test('without a bug, they find nothing in the same faults', async ({ expect }) => {
  expect(await verdictOf({ cuts: true, multiMaster: true, history: true, roundsMax: 1 })).not.toContain('FAILED')
})
