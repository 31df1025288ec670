import type { Store } from '@caskade/engine'
import { expect, test } from 'vitest'
import type { LocalMember } from '../routing/member/local-member.js'
import { ClusterView } from './cluster-view.js'

test('the report of a node says that it has not joined', async () => {
  const localMember = { isClustered: true, node: {}, peers: { handlers: new Map() } } as unknown as LocalMember
  const view = new ClusterView({ store: {} as Store, localMember, machine: 'm', zone: '', clock: Date.now })
  expect(await view.report()).toMatchObject({ node: 0, summary: ['This node has not joined its cluster yet.'] })
})
