import { expect, test } from 'vitest'
import { viewersMax } from '../admin/live/live-view.js'
import { fixedNodes, untilHealthy } from '../testing/fixed-nodes.js'
import { testNode } from '../testing/test-node.js'

const streams = ['/api/v1/changes?prefix=a', '/page/events']
const eventSourceHeaders = { accept: 'text/event-stream', 'cache-control': 'no-cache' }

async function responseTo(url: string, headers: Record<string, string> = eventSourceHeaders): Promise<string> {
  const response = await fetch(url, { headers })
  return `${response.status} ${response.headers.get('content-type')} ${await response.text()}`
}

async function expectRetry(url: string, code: string): Promise<void> {
  expect(await responseTo(url)).toMatch(new RegExp(`^200 text/event-stream retry: 1000\n: .*${code}.*\n$`))
  for (const accept of ['*/*', 'text/event-stream']) expect(await responseTo(url, { accept })).toMatch(/^503 /)
}

test('a node that starts tells an EventSource to try again, and answers others with 503', async () => {
  const { start, peer, url, untilProbe } = await fixedNodes()
  void start(0, { join: [peer(1)] })
  await untilProbe(0, 'starting')
  for (const path of streams) await expectRetry(url(0) + path, 'CASKADE_UNAVAILABLE')
  expect(await responseTo(`${url(0)}/readyz`)).toMatch(/^503 /)
})

test('so does a node with too many viewers', async () => {
  const { url } = await testNode()
  const viewers = await Promise.all(Array.from({ length: viewersMax }, () => fetch(`${url}/page/events`)))
  await expectRetry(`${url}/page/events`, 'CASKADE_OVERLOADED')
  for (const { body } of viewers) await body!.cancel()
})

test('so does a node that has lost its data', async () => {
  const { start, peer, url, empty, untilProbe } = await fixedNodes()
  const join = [0, 1, 2].map(peer)
  const nodes = await Promise.all([0, 1, 2].map((i) => start(i, { join })))
  for (const node of nodes) await untilHealthy(node, [1, 2, 3])
  await nodes[1]!.halt()
  empty(1)
  await start(1)
  await untilProbe(1, 'member')
  await expectRetry(url(1) + streams[0], 'CASKADE_UNAVAILABLE')
})

test('a refusal that does not pass keeps its status', async () => {
  expect(await responseTo((await testNode()).url + streams[0])).toMatch(/^409 .*CASKADE_HISTORY_OFF/)
  expect(await responseTo((await testNode({ password: 'secret' })).url + streams[0])).toMatch(/^401 /)
})
