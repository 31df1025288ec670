import { afterEach, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'

const pollOptions = { timeout: 60_000, interval: 100 }
const keys = Array.from({ length: 40 }, (_, i) => `cart:${i}`)
let cluster: TestCluster
afterEach(() => cluster.close())

const urlOf = (number: number) => `http://127.0.0.1:${cluster.node(number).server.http.port}`
const memberAt = (number: number) => cluster.node(number).server.partitions!.node
const run = (number: number, line: string) => caskade([...line.split(' '), '--url', urlOf(number)])

async function ok(number: number, line: string): Promise<string> {
  const { code, out, err } = await run(number, line)
  expect(code, err).toBe(0)
  return out
}

async function writeAll(number: number, value: string): Promise<void> {
  const init = { method: 'PUT', body: JSON.stringify({ value }), headers: { 'content-type': 'application/json' } }
  for (const key of keys)
    expect((await fetch(`${urlOf(number)}/api/v1/kv/${key}?consistency=quorum`, init)).status).toBe(200)
}

async function expectAll(number: number, value: string): Promise<void> {
  for (const key of keys)
    expect(await (await fetch(`${urlOf(number)}/api/v1/kv/${key}`)).json()).toMatchObject({ value })
}

async function kill(at: number, numbers: readonly number[]): Promise<void> {
  await Promise.all(numbers.map((number) => cluster.kill(number)))
  await expect.poll(() => memberAt(at).strong!.dead, pollOptions).toEqual(numbers)
}

/** Five nodes with five replicas, and a bucket that has kept N=3. */
async function create(): Promise<void> {
  cluster = await createTestCluster({ nodes: 5, partitions: 8, config: { requestTimeoutMs: pollOptions.timeout } })
  await ok(1, 'bucket put cart: --kind multi-master')
  await writeAll(1, 'tea')
  expect(await ok(1, 'replicas 5 --wait')).toContain('keeps n=3. To raise it, run "caskade replicas 5 --raise-buckets"')
}

test('two lost machines stop a bucket with N=3 of five: status says so, remove is refused, and give-up frees it', async () => {
  await create()
  const [first, second, at] = memberAt(1).topology!.claim[0]! as [number, number, number]
  const lost = [first, second].sort()
  await kill(at, lost)
  const names = lost.join(' ')
  expect((await run(at, 'status')).out).toMatch(/In the bucket "cart:", reads and writes fail in \d of 8 partitions/)
  expect((await run(at, 'doctor')).out).toContain(`If they are lost: caskade node give-up ${names}`)
  expect(await (await fetch(`${urlOf(at)}/metrics`)).text()).toContain('caskade_cluster_buckets_without_quorum 1\n')
  await expect.poll(async () => (await fetch(`${urlOf(at)}/readyz`)).status, pollOptions).toBe(200)
  expect(await run(at, `node remove ${names}`)).toMatchObject({ code: 1, err: expect.stringContaining('node give-up') })
  expect((await run(at, 'bucket put cart: --owners 5')).err).toContain('cannot finish while nodes')
  expect(await ok(at, `node give-up ${names} --accept-loss`)).toMatch(/"cart:" may lose acknowledged writes in \d of 8/)
  await expectAll(at, 'tea')
  await writeAll(at, 'milk')
  expect(await ok(at, 'replicas --wait')).toContain('Every partition has a leader and 3 copies.')
  await expectAll(at, 'milk')
})

test('a raise of N that a dead node stalls shows its quorums, and can be taken back', async () => {
  await create()
  // Node 1 has not noticed the death when it accepts the change.
  await kill(1, [5])
  const dead = vi.spyOn(memberAt(1).strong!, 'dead', 'get').mockReturnValue([])
  expect(await ok(1, 'replicas 5 --raise-buckets')).toContain('"cart:" changes from n=3 r=2 w=2 to n=5 r=3 w=3')
  dead.mockRestore()
  expect(await ok(1, 'bucket list')).toMatch(/multi-master \(changing\) +5 +4 \(then 3\) +4 \(then 3\)/)
  await writeAll(1, 'milk')
  expect(await (await fetch(`${urlOf(1)}/api/v1/cluster/moves`)).json()).toMatchObject({ done: false, waitsFor: [5] })
  expect((await run(1, 'doctor')).out).toContain('caskade bucket put cart: --owners 3 --read-quorum 2 --write-quorum 2')
  expect(await ok(1, 'bucket put cart: --owners 3')).toMatch(/multi-master +3 +2 +2/)
  await expectAll(2, 'milk')
  await ok(1, 'replicas --wait')
})
