import { setTimeout as delay } from 'node:timers/promises'
import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { bucketKinds, strongKind } from '@caskade/server/bucket-kinds'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { NodeProcesses, runCommand } from '../chaos/node-processes.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { type Job, scriptJobs } from './script-jobs.js'

const instances = [0, 1, 2]
const stepTogether = (job: Job, user: string) => Promise.all(instances.map((instance) => job.step(instance, user)))

describe.each(bucketKinds)('with a $name default bucket', (kind) => {
  const directory = new TemporaryDirectory()
  let nodes: NodeProcesses

  beforeAll(async () => {
    nodes = await NodeProcesses.start(directory.path, 3)
  })

  afterAll(async () => {
    await nodes.end()
    directory[Symbol.dispose]()
  })

  test.each(kind === strongKind ? Object.keys(scriptJobs) : [])('%s at a node alone', async (name) => {
    const job = await scriptJobs[name]!(
      instances.map(() => nodes.respPorts[0]!),
      kind,
    )
    for (let round = 0; round < 5; round++) await stepTogether(job, 'alone')
    await job.check('alone')
  })

  test('all of them at three nodes, while one is killed: no lock is held twice, no limit exceeded, no session lost', async () => {
    await nodes.join()
    await nodes.complete(60_000)
    if (kind !== strongKind) await runCommand(nodes.all[0]!, 'bucket put --default --kind multi-master')
    const jobs = await Promise.all(Object.values(scriptJobs).map((start) => start(nodes.respPorts, kind)))
    // So many that the killed node leads keys of each job.
    const users = Array.from({ length: 8 }, (_, i) => `user${i}`)
    for (const user of users) await Promise.all(jobs.map((job) => stepTogether(job, user)))
    const call = async (node: number, ...words: string[]) => {
      const client = await RespClient.connect(nodes.respPorts[node]!)
      return await client.call(...words).finally(() => client.close())
    }
    const [sha] = stringsIn(await call(0, 'SCRIPT', 'LOAD', 'return 7'))

    /** Until two steps have worked for each user. */
    const work = (job: Job, instance: number) =>
      Promise.all(
        users.map(async (user) => {
          for (let done = 0; done < 2;)
            await job.step(instance, user).then(
              () => done++,
              () => delay(500),
            )
        }),
      )
    const [atKilled, ...atOthers] = instances.map((instance) => Promise.all(jobs.map((job) => work(job, instance))))
    await delay(20)
    await nodes.killDuring(0, async () => {
      await Promise.all(atOthers)
      // Those steps may all have ended before the node did.
      await Promise.all(jobs.map((job) => work(job, 1)))
      for (const user of users)
        await expect.poll(() => call(1, 'EVALSHA', sha!, '1', user), { timeout: 60_000 }).toBe(':7\r\n')
    })
    await atKilled
    await nodes.complete(60_000)

    expect(await call(0, 'EVALSHA', sha!, '0')).toBe(':7\r\n')
    for (const user of users) await Promise.all(jobs.map((job) => job.check(user)))
  })
})
