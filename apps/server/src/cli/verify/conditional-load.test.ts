import { Random } from '@caskade/loadgen'
import { expect, test } from 'vitest'
import { acceptsConditions } from './conditional-load.js'
import type { HttpConnections } from './http-connections.js'
import type { LoadContext } from './load.js'

const context = { random: new Random(1), target: { nodes: () => [{}] } } as unknown as LoadContext
const bucket = { name: 'test', rule: 'lww', n: 3, r: 2, w: 2 } as const

test.for([
  ['a failed condition', [412], true],
  ['the refusal of an earlier release', [400], false],
  ['an unfinished upgrade, after a node without a majority', [503, 409], false],
] as const)('whether conditional writes are checked follows from %s', async ([, statuses, isAccepted]) => {
  const left = [...statuses]
  const http = { request: async () => ({ status: left.shift() }) } as unknown as HttpConnections
  expect(await acceptsConditions(context, http, bucket)).toBe(isAccepted)
  expect(left).toEqual([])
})
