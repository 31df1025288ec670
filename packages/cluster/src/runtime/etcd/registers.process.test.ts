import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { encodeTopology } from '../../coordination/topology-format.js'
import { EtcdProcess, hasEtcd } from '../../testing/etcd-process.js'
import { after, RegisterNodes } from '../../testing/register-nodes.js'
import { EtcdClient } from './etcd-client.js'

const until = (check: () => unknown) => vi.waitUntil(check, { timeout: 60_000, interval: 10 })

/** Tests the `Register` contract against one implementation. */
function registerSuite(create: () => Promise<RegisterNodes>): void {
  test('a value that was set is read at every node, and no other one is set for its epoch', async () => {
    using nodes = await create()
    const topology = after(nodes.first)
    expect(await nodes.read(1)).toEqual({ status: 'done', topology: nodes.first })
    expect(await nodes.set(0, topology)).toEqual({ status: 'done', topology })
    expect(await nodes.read(1)).toEqual({ status: 'done', topology })
    expect(await nodes.set(2, after(nodes.first))).toEqual({ status: 'conflict', topology })
    expect(await nodes.set(2, topology)).toEqual({ status: 'done', topology })
  })

  test('nodes that race see one value per epoch, and no read returns an old one', async () => {
    using nodes = await create()
    const values = new Map([[1, nodes.first]])
    let conflicts = 0
    const race = async (node: number) => {
      while (values.size < 30) {
        const newest = Math.max(...values.keys())
        const read = (await nodes.read(node)).topology!
        expect(read.epoch).toBeGreaterThanOrEqual(newest)
        const value = after(read)
        const { status, topology } = await nodes.set(node, value)
        if (status === 'conflict') conflicts++
        for (const seen of [read, status === 'done' ? value : topology!]) {
          expect(seen).toEqual(values.get(seen.epoch) ?? seen)
          values.set(seen.epoch, seen)
        }
      }
    }
    await Promise.all([0, 0, 1, 1, 2, 2].map(race))
    expect(conflicts).toBeGreaterThan(0)
  })

  test('calls of a node that is cut off fail, and change nothing later', async () => {
    using nodes = await create()
    nodes.cutOff.add(0)
    expect(await nodes.read(0, 500)).toEqual({ status: 'failed' })
    await until(async () => (await nodes.set(0, after(nodes.first), 100)).status === 'failed')
    nodes.cutOff.clear()
    expect(await nodes.read(0)).toEqual({ status: 'done', topology: nodes.first })
  })

  test.each(['done', 'uncertain'])('a write whose answer is lost is %s, depending on the deadline', async (status) => {
    using nodes = await create()
    const topology = after(nodes.first)
    nodes.cutAfterWrite.add(0)
    const outcome = nodes.set(0, topology)
    await until(() => nodes.cutOff.has(0))
    if (status === 'done') nodes.cutOff.clear()
    else nodes.timeOut(0)
    expect(await outcome).toMatchObject({ status })
    expect(await nodes.read(1)).toEqual({ status: 'done', topology })
  })
}

describe('the built-in register', () => registerSuite(async () => new RegisterNodes().withVoters()))

describe.runIf(hasEtcd())('the register in etcd (needs etcd, etcdctl and openssl)', () => {
  let etcd: EtcdProcess
  let client: EtcdClient
  beforeAll(async () => {
    etcd = await new EtcdProcess().start()
    client = new EtcdClient({ endpoints: [etcd.url], prefix: '/test' })
  })
  afterAll(() => Promise.all([client.close(), etcd[Symbol.asyncDispose]()]))
  const create = () => new RegisterNodes().withEtcd(etcd.url)

  registerSuite(create)

  test.each(['removed', 'damaged', 'rolled back'])(
    'a key that was %s gets the value that only one node knew',
    async (how) => {
      using nodes = await create()
      const { first, clusterId, cutOff, registers } = nodes
      const topology = after(first)
      cutOff.add(1).add(2)
      await nodes.set(0, topology)
      const wrong = { damaged: Buffer.from('?'), 'rolled back': encodeTopology(first) }[how]
      await client.swap(clusterId, encodeTopology(topology), wrong)
      await until(() => registers[0]!.failureReason.includes('missing: 2, 3'))
      cutOff.clear()
      const late = nodes.set(1, after(first))
      await until(() => registers[1]!.failureReason.includes('missing: 1)'))
      for (const register of registers) register.learn(topology, { monotonicMs: 0, wallMs: 0 })
      expect(await late).toEqual({ status: 'conflict', topology })
      expect(await nodes.set(2, after(topology))).toMatchObject({ status: 'done' })
    },
  )
})
