import { setImmediate as nextTurn } from 'node:timers/promises'
import { Random } from '@caskade/loadgen'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { CommandResponse, SendCommands } from './key-commands.js'
import type { LoadContext, TargetNode } from './load.js'
import { PartitionLoad } from './partition-load.js'

test('a partition is writable at its first new write through the given nodes, even if the probe is slower', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const nodes = [{ number: 0 }, { number: 1 }] as TargetNode[]
  const target = { nodes: (): readonly TargetNode[] => nodes, partitions: 2 }
  const pipelines: ((node: number, response: CommandResponse) => void)[] = []
  const send: SendCommands = (commands) =>
    new Promise((resolve) =>
      pipelines.push((node, response) => resolve({ node, responses: commands.map(() => response) })),
    )
  // The load sends one pipeline per second with one write, alternating between partitions 0 and 1.
  const load = new PartitionLoad({ target, prefix: '', random: new Random(1) } as LoadContext, send, 20_000)
  const respondToNext = async (node: number): Promise<void> => {
    vi.advanceTimersByTime(1000)
    pipelines.pop()!(node, { result: 1 })
    await nextTurn()
  }

  vi.advanceTimersByTime(1000)
  const writableMs = load.untilWritable([nodes[1]!])
  const [earlier, probe] = pipelines
  // `untilWritable` must ignore two of the following acknowledged writes to partition 0. One was sent before the call,
  // and the other goes through node 0, which the call does not include.
  vi.advanceTimersByTime(1)
  earlier!(1, { result: 1 })
  for (const node of [1, 0, 1, 1, 1, 1]) await respondToNext(node)
  probe!(1, { result: 1 })
  expect(await writableMs).toBe(4001)
  await load.stop()
})
