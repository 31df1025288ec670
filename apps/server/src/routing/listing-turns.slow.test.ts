import type { Scan, Store } from '@caskade/engine'
import { prepareStepWork } from '@caskade/engine/internal'
import { rounds } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { redisClient } from '../testing/redis-client.js'
import { testNode } from '../testing/test-node.js'

const workMax = 30_000
const [expiredKeys, liveKeys] = [130_000, 32_000]

/**
 * Counts the records read and the memtable sorting steps of all scans, in total and per event loop turn. Sorting steps
 * that run implicitly inside `next` are included.
 */
function countWork(store: Store): { all: number; mostInTurn: number } {
  const work = { all: 0, mostInTurn: 0 }
  let before = 0
  const add = (amount: number) => {
    work.all += amount
    work.mostInTurn = Math.max(work.mostInTurn, work.all - before)
  }
  let timer = setImmediate(function turn() {
    before = work.all
    timer = setImmediate(turn)
  })
  onTestFinished(() => clearImmediate(timer))
  const counted = <T extends Iterable<unknown>>(scan: T): T => {
    const steps = scan[Symbol.iterator]() as Iterator<unknown> & Required<Pick<Scan, 'prepareStep'>>
    const [next, prepareStep] = [steps.next.bind(steps), steps.prepareStep.bind(steps)]
    steps.prepareStep = () => {
      const isReady = prepareStep()
      if (!isReady) add(prepareStepWork)
      return isReady
    }
    steps.next = () => {
      while (!steps.prepareStep());
      add(1)
      return next()
    }
    return scan
  }
  const [scan, borrowRange] = [store.scan.bind(store), store.borrowRange.bind(store)]
  store.scan = (options) => counted(scan(options))
  store.borrowRange = (options) => counted(borrowRange(options))
  return work
}

/** Starts a node with an unsorted memtable, in which many expired records precede the first live record. */
async function filledNode(deployment: string) {
  const { node, url } = await testNode({
    requestTimeoutMs: 60_000,
    ...(deployment === 'bitcask' ? { store: 'bitcask' } : { peerPort: 0, partitions: 2, memtableBytes: 64 << 20 }),
  })
  if (deployment === 'leader') await node.partitions!.node.beginCluster()
  const redis = await redisClient(node)
  await redis.all('SELECT 1', `RPUSH one ${'member '.repeat(2000).trim()}`, 'SELECT 0')
  const value = Buffer.from('v')
  for (let i = 0; i < expiredKeys; i++) node.store.putSync(Buffer.from(`a${i}`), value, { expiresAt: 1 })
  for (let i = 0; i < liveKeys; i++) node.store.putSync(Buffer.from(`k${i}`), value)
  const work = countWork(node.store)
  const ask = async (request: string): Promise<string> => {
    const [method, path, body] = request.split(' ')
    if (!path?.startsWith('/')) return redis.last(...request.split('; '))
    return (
      await fetch(`${url}/api/v1${path}`, { method, body, headers: { 'content-type': 'application/json' } })
    ).text()
  }
  return { work, ask }
}

const requests: [request: string, response: RegExp, deployments?: string[]][] = [
  ['INFO', /db1:keys=1,/, ['alone', 'leader']],
  ['RANDOMKEY', /^k\d+$/, ['alone', 'leader']],
  ['DBSIZE', /^:32000$/],
  ['KEYS k31999*', /^\*1 k31999$/],
  ['SCAN 0 COUNT 1000000', /^\*2 [1-9]/],
  ['FLUSHDB', /OK/],
  ['CLUSTER COUNTKEYSINSLOT 12706', /^:[1-9]/, ['alone', 'leader']],
  ['CLUSTER GETKEYSINSLOT 12706 1', /^\*1 k1$/, ['alone', 'leader']],
  ['CASKADE.SCAN a z  1 forward keys', /k0/, ['alone', 'leader']],
  ['CASKADE.DUMP ', /k1/],
  ['GET /kv?prefix=a', /"items":\[\]/],
  ['GET /status', /keysEstimate/],
  ['CASKADE.BACKUP BUCKET k {"kind":"multi-master"}', /would make it unreadable/, ['alone', 'leader']],
  ['POST /bucket-plans {"prefix":"k","settings":{"kind":"multi-master"}}', /"keys":32000/, ['alone', 'leader']],
]

describe.each(['alone', 'leader', 'bitcask'])('%s', (deployment) => {
  const applicable = requests.filter(([, , deployments]) => deployments?.includes(deployment) ?? true)
  test.each(deployment === 'alone' ? applicable : applicable.slice(0, rounds(applicable.length, 3)))(
    '%s does little work in each turn',
    async (request, response) => {
      const { work, ask } = await filledNode(deployment)
      expect(await ask(request)).toMatch(response)
      expect(work.all).toBeGreaterThan(0)
      expect(work.mostInTurn).toBeLessThan(workMax)
    },
  )
})

test('inside MULTI, a listing does all its work in one turn', async () => {
  const { work, ask } = await filledNode('alone')
  expect(await ask('MULTI; DBSIZE; EXEC')).toBe(`*1 :${liveKeys}`)
  expect(work.mostInTurn).toBeGreaterThan(5 * workMax)
})

test('the store of a multi-master bucket is sorted in steps for a listing', async () => {
  const { node, url } = await testNode({ peerPort: 0, partitions: 2, requestTimeoutMs: 60_000 })
  const redis = await redisClient(node)
  await redis.last('CASKADE.BACKUP BUCKET m {"kind":"multi-master"}')
  await redis.last('SET m1 v')
  const store = node.partitions!.node.replicaStore!
  for (let i = 0; i < 50_000; i++) store.putMeta(`unsorted/${i}`, Buffer.from('v'))
  const steps = vi.spyOn(store, 'prepareScan')
  expect(await (await fetch(`${url}/api/v1/kv?prefix=m`)).json()).toMatchObject({ items: [{ key: 'm1' }] })
  expect(steps).toHaveReturnedWith(false)
})

test.each(['lsm', 'bitcask'] as const)('the status of %s counts a collection as one key', async (store) => {
  const { node, url } = await testNode({ store })
  const members = Array.from({ length: 5000 }, (_, i) => `member-${i}`)
  await (await redisClient(node)).all('SET a 1', `RPUSH list ${members.join(' ')}`)
  expect(node.store.stats().keysEstimate).toBeGreaterThan(10)
  expect(await (await fetch(`${url}/api/v1/status`)).json()).toMatchObject({ store: { keysEstimate: 2 } })
})
