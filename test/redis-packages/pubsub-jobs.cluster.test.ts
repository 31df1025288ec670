import { RespClient } from '@caskade/loadgen/testing'
import { createTestCluster } from '@caskade/server/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { NodeProcesses } from '../chaos/node-processes.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { type Chat, chats, streamChat } from './pubsub-jobs.js'

const patiently = { timeout: 60_000 }
const directory = new TemporaryDirectory()
let nodes: NodeProcesses

beforeAll(async () => {
  nodes = await NodeProcesses.start(directory.path, 3)
})

afterAll(async () => {
  await nodes.end()
  directory[Symbol.dispose]()
})

/** The packages subscribe in the background. Resolves when each user has heard each other. */
async function greet(instances: readonly Chat[], greeting: string): Promise<void> {
  for (const [i, { say }] of instances.entries()) {
    const text = `${greeting} ${i}`
    const isHeard = () => say(text).then(() => instances.every(({ heard }) => heard.includes(text)))
    await expect.poll(isHeard, patiently).toBe(true)
  }
}

/** All users talk at once. Each must hear everything once, in the order of its speaker. */
async function talk(instances: readonly Chat[], topic: string, shouldContinue = () => false): Promise<void> {
  await Promise.all(
    instances.map(async ({ say }, speaker) => {
      const prefix = `${topic} ${speaker} `
      const said: string[] = []
      while (said.length < 20 || shouldContinue()) {
        said.push(prefix + said.length)
        await say(said.at(-1)!)
      }
      for (const { heard } of instances)
        await expect.poll(() => heard.filter((text) => text.startsWith(prefix)), patiently).toEqual(said)
    }),
  )
  for (const { heard, countUsers } of instances) {
    expect(heard).not.toContain('not for this user')
    if (countUsers !== undefined) await expect.poll(countUsers, patiently).toBe(instances.length)
  }
}

async function call(node: number, ...words: string[]): Promise<string> {
  const client = await RespClient.connect(nodes.respPorts[node]!)
  return client.call(...words).finally(() => client.close())
}

test.each(Object.keys(chats))('%s at a node alone', async (name) => {
  const instances = await Promise.all([0, 0, 0].map((node) => chats[name]!(nodes.respPorts[node]!)))
  await greet(instances, 'hello')
  await talk(instances, 'alone')
})

test("socket.io's streams adapter at a node alone, and after two more have joined it", async () => {
  const cluster = await createTestCluster({ config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const instances = await Promise.all([0, 0].map(() => streamChat(cluster.port)))
  await greet(instances, 'hello')
  await talk(instances, 'alone')
  for (const _ of [2, 3]) instances.push(await streamChat((await cluster.add()).server.resp.port))
  await cluster.ready()
  await greet(instances, 'again')
  await talk(instances, 'three')
})

test('all of them at three nodes, while one is killed: the users at the other two miss nothing', async () => {
  await nodes.join()
  await nodes.complete(60_000)
  await call(0, 'CONFIG', 'SET', 'notify-keyspace-events', 'Ex')
  const applications = await Promise.all(Object.values(chats).map((start) => Promise.all(nodes.respPorts.map(start))))
  const inAll = (work: (instances: Chat[]) => Promise<void>) => Promise.all(applications.map(work))
  await inAll((instances) => greet(instances, 'hello'))
  await inAll((instances) => talk(instances, 'before'))

  let isAlive = true
  const talking = inAll((instances) => talk(instances.slice(1), 'during', () => isAlive))
  await nodes.killDuring(0, async () => {
    isAlive = false
    await talking
    await inAll((instances) => talk(instances.slice(1), 'without'))
  })

  await inAll((instances) => greet(instances, 'back'))
  await inAll((instances) => talk(instances, 'after'))
  // The node has forgotten it, and learns it from the others.
  await expect.poll(() => call(0, 'CONFIG', 'GET', 'notify-keyspace-events'), patiently).toContain('xE')
})
