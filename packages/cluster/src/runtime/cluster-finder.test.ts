import { expect, test } from 'vitest'
import { ClusterFinder } from './cluster-finder.js'

function replyTo(visitor: object) {
  let inspections = 0
  const counted =
    <T>(result: T) =>
    () => {
      inspections++
      return result
    }
  const finder = new ClusterFinder(
    { partitions: 8, sink: { event() {} } } as never,
    {
      transport: () => ({ clusterId: 'ours' }),
      self: () => ({ address: '127.0.0.1:1' }),
      isJoining: () => false,
      topology: () => undefined,
      dead: () => [],
      hasLeaders: counted(true),
      newMemberBytes: counted(700),
      joinObstacle: () => ({ refusal: 'a record is too large' }),
    } as never,
  )
  return { ...finder.sink.visited!(visitor as never), inspections }
}

test('a member that looks for another causes no work over all partitions', () => {
  const reply = replyTo({ state: 'member', clusterId: 'ours', members: [], misses: 3 })
  expect(reply).toMatchObject({ state: 'member', clusterId: 'ours', refusal: 'a record is too large', inspections: 0 })
})

test.each([{ state: 'joining' }, { state: 'member', clusterId: 'theirs', members: [] }])(
  'a node outside the cluster learns whether it has leaders, and how much a new member gets: %o',
  (visitor) => {
    expect(replyTo(visitor)).toMatchObject({ hasLeaders: true, newMemberBytes: 700 })
  },
)
