import { expect, test } from 'vitest'
import type { SlotNode } from '../../routing/member/slot-map.js'
import { Sentinel } from './sentinel.js'

const nodes = [1, 2, 3].map(
  (number): SlotNode => ({
    number,
    addresses: { resp: `db:${number}`, http: '', clusterClient: '' },
    peers: '',
    isAlive: true,
    slots: [],
  }),
)

/**
 * Returns the master switches that a node announces. Each character of `views` is what the node sees for half a second:
 * the master's number, or `-` once it knows that it is isolated. `?` is like 3, but its peers do not respond.
 */
async function switchesDuring(views: string): Promise<string[]> {
  let nowMs = 0
  const timers = new Set<{ atMs: number; run: () => unknown }>()
  const view = (): string => views[Math.floor(nowMs / 500)]!
  const sentinel = new Sentinel('m', {
    runtime: {
      nowMs: () => nowMs,
      after(ms, run) {
        const timer = { atMs: nowMs + ms, run }
        timers.add(timer)
        return () => void timers.delete(timer)
      },
    },
    slotMap: () => ({ epoch: 1, self: nodes[2]!, nodes, byPartition: [nodes[(Number(view()) || 3) - 1]!] }),
    canServe: () => view() !== '-',
    reachesQuorum: async () => Number(view()) > 0,
  })
  const received: string[] = []
  const notify = (channel: string, text: string): void => void (channel === '+switch-master' && received.push(text))
  sentinel.listen({}, { isTls: false, localAddress: 'db:3', isListening: true, notify }, false)
  for (; nowMs < 500 * views.length; nowMs += 100)
    for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) await timer.run()
  return received
}

test.each([
  ['12222', ['m db 1 db 2']],
  ['1----', []],
  ['12----', []],
  ['123333', ['m db 1 db 3']],
  ['1---1111', []],
  ['12---2222', ['m db 1 db 2']],
  ['12221111', ['m db 1 db 2', 'm db 2 db 1']],
  ['1??????--1111', []],
  ['1??????1111', []],
  ['1??????3333', ['m db 1 db 3']],
])('only a master that still holds is announced: %s', async (views, expected) => {
  expect(await switchesDuring(views)).toEqual(expected)
})
