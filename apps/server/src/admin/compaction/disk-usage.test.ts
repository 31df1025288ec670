import { join } from 'node:path'
import type { Store } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import { expect, test, vi } from 'vitest'
import type { LocalMember } from '../../routing/member/local-member.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { DiskUsage } from './disk-usage.js'

type Answer = (request: string) => string | undefined

/** Creates node `member` of two, whose peer responds with `answer`. */
function nodeOf(member: number, directory: string, answer: Answer) {
  const requestHandlers = new Map<string, (request: object) => unknown>()
  const members = [{ number: 1 }, { number: 2 }, { number: 3, state: 'removed' }]
  const ask = async (_to: number, request: Buffer): Promise<Buffer | undefined> => {
    const response = answer(request.toString())
    return response === undefined ? undefined : Buffer.from(response)
  }
  const node = { member, topology: { members }, ask }
  const localMember = { peers: { handlers: requestHandlers }, node, livingOthers: [3 - member], runtime: realRuntime }
  const store = { liveBytes: 0 } as Store
  const usage = new DiskUsage(directory, store, localMember as unknown as LocalMember)
  return {
    usage,
    store,
    answer: (request: string) => JSON.stringify(requestHandlers.get('disk-usage')!(JSON.parse(request))),
  }
}

test('the disk-usage request is repeated with its ticket until the response has the figures', async () => {
  const requests: string[] = []
  const responses = ['{"ticket":7}', '{"ticket":7}', '{"ticket":8,"usage":{"diskBytes":4096,"liveBytes":10}}']
  const { usage } = nodeOf(1, '', (request) => responses[requests.push(request) - 1])
  const figures = { diskBytes: 4096, liveBytes: 10 }
  expect(await usage.measure(2)).toEqual({ ...figures, nodes: [{ node: 2, ...figures }] })
  expect(requests).toEqual(['{"about":"disk-usage"}', ...Array(2).fill('{"about":"disk-usage","ticket":7}')])
})

test('a peer measures anew for a request without a ticket, or with one from before its restart', async () => {
  const { answer } = nodeOf(2, await temporaryDirectory(), () => undefined)
  expect([answer('{"ticket":7}'), answer('{"ticket":1}')]).toEqual(['{"ticket":1}', '{"ticket":1}'])
  await expect.poll(() => answer('{"ticket":1}')).toMatch(/^\{"ticket":1,"usage":\{"diskBytes":\d+,"liveBytes":0\}\}$/)
  expect([answer('{}'), answer('{"ticket":2}')]).toEqual(['{"ticket":2}', '{"ticket":2}'])
})

test('a measurement that ends after a later one does not replace its result', async () => {
  const { usage, store, answer } = nodeOf(2, await temporaryDirectory(), () => undefined)
  answer('{}')
  vi.spyOn(store, 'liveBytes', 'get').mockImplementationOnce(() => {
    throw new Error('closed')
  })
  answer('{}')
  // These take longer than the first measurement.
  for (let i = 0; i < 3; i++) await usage.measure(2)
  expect([answer('{"ticket":1}'), answer('{"ticket":2}')]).toEqual(Array(2).fill('{"ticket":2,"failure":"closed"}'))
})

test.each(['', undefined])('the response %j of a peer makes its usage unknown', async (response) => {
  const { usage } = nodeOf(1, await temporaryDirectory(), () => response)
  await expect(usage.measure()).rejects.toMatchObject({
    code: 'CASKADE_UNAVAILABLE',
    message: expect.stringMatching(/^node 2 /),
  })
})

test('a peer that cannot read its directory says why, and a removed node is not measured', async () => {
  const peer = nodeOf(2, join(await temporaryDirectory(), 'missing'), () => undefined)
  const { usage } = nodeOf(1, '', peer.answer)
  const message = expect.stringMatching(/^node 2: cannot measure .*missing/)
  await expect(usage.measure(2)).rejects.toMatchObject({ code: 'CASKADE_IO', message })
  await expect(usage.measure(3)).rejects.toThrow('there is no node 3')
})
