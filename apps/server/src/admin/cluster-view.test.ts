import type { Store } from '@caskade/engine'
import { expect, test } from 'vitest'
import type { Partitions } from '../routing/strong/partitions.js'
import { ClusterView } from './cluster-view.js'

test('the report of a node says that it has not joined', async () => {
  const partitions = { isClustered: true, node: {}, peers: { handlers: new Map() } } as unknown as Partitions
  const view = new ClusterView({ store: {} as Store, partitions, machine: 'm', zone: '', clock: Date.now })
  expect(await view.report()).toMatchObject({ node: 0, summary: ['This node has not joined its cluster yet.'] })
})
