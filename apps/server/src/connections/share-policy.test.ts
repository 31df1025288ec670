import { expect, test } from 'vitest'
import { limitFor, shareOf } from './share-policy.js'

test.each([
  ['a new node', 1024, 40, 0, { ownFiles: 40, clients: 696, excess: 32, closesAbove: 824 }],
  ['a node with clients', 1024, 540, 500, { ownFiles: 40, clients: 696, excess: 32, closesAbove: 824 }],
  ['a node with many tables', 1024, 540, 0, { ownFiles: 540, clients: 196, excess: 32, closesAbove: 324 }],
  ['a store that needs all files', 1024, 1020, 2, { ownFiles: 1018, clients: 16, excess: 32, closesAbove: 16 }],
  ['the lowest limit', 128, 30, 0, { ownFiles: 30, clients: 42, excess: 8, closesAbove: 66 }],
  ['a high limit', 65_536, 40, 0, { ownFiles: 40, clients: 64_920, excess: 64, closesAbove: 65_176 }],
  ['an unknown count', 1024, undefined, 9, { ownFiles: 256, clients: 480, excess: 32, closesAbove: 608 }],
  ['a count without sockets', 1024, 3, 9, { ownFiles: 0, clients: 736, excess: 32, closesAbove: 864 }],
  ['an unknown limit', Infinity, 40, 0, { ownFiles: 40, clients: Infinity, excess: 64, closesAbove: Infinity }],
])('shareOf divides the files for %s', (_name, limit, open, connections, share) => {
  expect(shareOf({ limit, open }, connections)).toEqual({ limit, ...share })
})

test.each([1, 1000, 10_000])('the limit that limitFor recommends for %i clients admits them', (clients) => {
  expect(shareOf({ limit: limitFor(clients, 300), open: 300 }, 0).clients).toBeGreaterThanOrEqual(clients)
})
