import { MemoryStore } from '@caskade/engine'
import { expect, test } from 'vitest'
import { Router } from '../../../routing/router.js'
import type { Session } from '../../sessions/session.js'
import { dbsize } from './key-count.js'

test('a count ends when its client has gone, and the next one serves those that still wait', async () => {
  await using store = new MemoryStore()
  for (let i = 0; i < 30_000; i++) store.putSync(Buffer.from(`key${100_000 + i}`), Buffer.from('value'))
  const router = new Router({ store })
  const node = { store, router, dbsizeCache: new Map(), runningCounts: new Map() }
  const sessions = [0, 1, 2].map(() => ({ node, database: 0, closed: false }))
  const [first, , last] = sessions.map((session) => dbsize(session as unknown as Session))
  sessions[0]!.closed = sessions[1]!.closed = true
  await expect(first).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  await last
  expect(router.env.tasks.status('count')).toMatchObject({ state: 'idle', done: 30_000, failures: 0 })
  router.env.tasks.close()
})
