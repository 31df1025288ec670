import { MemoryStore } from '@caskade/engine'
import { expect, test } from 'vitest'
import { Router } from './router.js'

test('a listing ends when its node stops', async () => {
  await using store = new MemoryStore()
  const keys = 50_000
  for (let i = 0; i < keys; i++) store.putSync(Buffer.from(`key${keys + keys + i}`), Buffer.from('value'))
  const router = new Router({ store })
  let visited = 0
  const listing = router.visit({ purpose: 'counted', database: 0 }, () => ++visited > 0)
  router.env.tasks.close()
  router.stopListings()
  await expect(listing).rejects.toMatchObject({ code: 'CASKADE_CLOSED' })
  expect(visited).toBeLessThan(keys)
})
