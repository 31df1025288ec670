import { realRuntime, Tasks } from '@caskade/engine/internal'
import { expect, test } from 'vitest'
import type { Router } from '../../routing/router.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { ManualCompaction } from './manual-compaction.js'

interface Member {
  /** The versions that the local replica has applied at each look. The last one stays. The leader is at version 5. */
  applied: (number | undefined)[]
  isCutOff?: boolean
  hasLeader?: boolean
  /** The number of looks at which the journal is still too large. */
  largeJournals?: number
}

/** Compacts member 1, which has a replica of partition 1 only, and returns what it did. Each pause takes 2 seconds. */
async function stepsOf({ applied, isCutOff = false, hasLeader = true, largeJournals = 0 }: Member): Promise<string[]> {
  const steps: string[] = []
  let nowMs = 0
  async function sleep(): Promise<void> {
    nowMs += 2000
  }
  const runtime = { nowMs: () => nowMs, sleep }
  const store = { directory: await temporaryDirectory(), compactRange: async () => void steps.push('compact') }
  const canJournalShrink = async (): Promise<boolean> => largeJournals-- > 0 && steps.push('large journal') > 0
  let version: number | undefined
  function readHere(): object | undefined {
    version = applied.length > 1 ? applied.shift() : applied[0]
    steps.push(`at ${version}`)
    return version === undefined ? undefined : {}
  }
  const localMember = {
    isClustered: true,
    isCutOff,
    runtime,
    node: {
      member: 1,
      strong: { readHere, status: () => ({ appliedTime: version }) },
      files: { stores: [store], canJournalShrink },
      topology: { members: [{ number: 1 }], rows: [[{ owners: [2] }], [{ owners: [2, 1] }]] },
    },
    peers: { handlers: new Map() },
  }
  const partitions = {
    async execute(partition: number) {
      steps.push(`ask the leader of ${partition}`)
      if (!hasLeader) throw new Error('no leader')
      return { version: 5 }
    },
  }
  const router = {
    localMember,
    clusterParts: { localMember, partitions },
    runtime,
    store,
    env: { tasks: new Tasks(realRuntime) },
  }
  const compaction = new ManualCompaction(router as unknown as Router)
  await compaction.request(1, true)
  await expect.poll(() => compaction.request(1, false)).toMatchObject({ state: 'done' })
  return steps
}

const ask = 'ask the leader of 1'

test.each<[string, Member, string[]]>([
  ['once its replicas have the latest writes', { applied: [undefined, 4, 5] }, [ask, 'at undefined', 'at 4', 'at 5']],
  ['after 5 seconds if a replica stays behind', { applied: [4] }, [ask, 'at 4', 'at 4', 'at 4', 'at 4']],
  ['although a partition has no leader', { applied: [4], hasLeader: false }, [ask]],
  ['at once if it is cut off', { applied: [4], isCutOff: true }, []],
])('a member compacts %s', async (_name, member, steps) => {
  expect(await stepsOf(member)).toEqual([...steps, 'compact'])
})

test.each([
  ['once the journal has shrunk', 2, 2],
  ['after 15 seconds if the journal stays large', Infinity, 8],
])('a compaction is done %s', async (_name, largeJournals, looks) => {
  const steps = await stepsOf({ applied: [5], largeJournals })
  expect(steps).toEqual([ask, 'at 5', 'compact', ...Array(looks).fill('large journal')])
})
