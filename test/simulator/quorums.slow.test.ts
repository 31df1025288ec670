import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { caskadeCluster } from './caskade-cluster.js'
import { quorumPlan } from './quorum-plans.js'
import { simulationRun } from './simulation-run.js'

test.for(
  ciCases(
    [
      { seed: 53, events: ['machines-given-up', 'status-checked'] },
      { seed: 73, events: ['taken-back', 'status-checked'] },
      { seed: 93, events: ['machines-given-up'] },
      { seed: 113, events: ['machines-given-up'] },
    ],
    0,
    1,
  ),
)(
  'changes of quorums and lost machines break no guarantee, and reach $events: seed $seed',
  async ({ seed, events }) => {
    const { violations, counts } = await simulationRun(quorumPlan(seed), { cluster: caskadeCluster })
    expect(violations).toEqual([])
    expect(events.filter((event) => counts[`event.${event}`] === undefined)).toEqual([])
  },
)
