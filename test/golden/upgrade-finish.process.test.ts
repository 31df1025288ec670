import { type Node, startNode } from '@caskade/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { releases } from '../support/released-program.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { configsOf, fixtures, unpack } from './fixture-nodes.js'

// What may happen between the steps of `caskade upgrade finish`, in a cluster of the latest release.

const pollOptions = { timeout: 60_000, interval: 100 }

async function ask(node: Node, path: string, method = 'GET'): Promise<[number, unknown]> {
  const response = await fetch(`http://127.0.0.1:${node.http.port}/api/v1/cluster/${path}`, { method })
  return [response.status, await response.json()]
}

test('finish fails if a disk is full or a node joins in between, and works when it is repeated', async () => {
  const fixture = fixtures.find(({ name }) => name === `${releases.at(-1)!.commit}-cluster-stopped`)!
  const directory = new TemporaryDirectory()
  unpack(fixture, directory.path)
  const configs = await configsOf({ ...fixture, nodes: 4 }, directory.path)
  const nodes = await Promise.all(configs.slice(0, 3).map((config) => startNode(config)))
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.close()))
    directory[Symbol.dispose]()
  })
  const first = nodes[0]!
  const allAnswer = (protocol: number, at = first) =>
    vi.waitFor(async () => {
      const all = nodes.map(() => ({ highest: 12 }))
      expect(await ask(at, 'upgrade')).toMatchObject([200, { protocol, nodes: all }])
    }, pollOptions)
  const refusal = (text: string) => [
    409,
    { error: { code: 'CASKADE_UPGRADE_NEEDED', message: expect.stringContaining(text) } },
  ]
  await allAnswer(11)

  const { formats, member } = nodes[2]!.partitions!.node
  const raise = formats.raise.bind(formats)
  const raising = vi.spyOn(formats, 'raise').mockRejectedValueOnce(new Error('the disk is full'))
  expect(await ask(first, 'upgrade/finish', 'POST')).toEqual(
    refusal(`node ${member} cannot write to its disk (the disk is full). Some nodes can no longer be downgraded`),
  )
  await allAnswer(11)

  raising.mockImplementationOnce(async () => {
    nodes.push(await startNode(configs[3]!))
    await raise()
  })
  expect(await ask(first, 'upgrade/finish', 'POST')).toEqual(
    refusal('node 4 has not confirmed that it supports protocol 12'),
  )
  await allAnswer(11)

  expect(await ask(nodes[1]!, 'upgrade/finish', 'POST')).toMatchObject([200, { protocol: 12, done: true, waiting: [] }])
  for (const node of nodes) await allAnswer(12, node)
})
