import { freePorts } from '@caskade/loadgen/testing'
import { ServerProcess } from '@caskade/server/processes'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

interface Found {
  value?: number[]
  context?: string
  siblings?: { value: number[] }[]
}

const keyCount = 6
const patiently = { timeout: 60_000 }
const numbersIn = ({ value = [], siblings = [{ value }] }: Found) => new Set(siblings.flatMap((each) => each.value))

test('a bucket with siblings loses no acknowledged write when one node and then all are killed under load', async () => {
  const directory = new TemporaryDirectory()
  const ports = await freePorts(3)
  const servers: ServerProcess[] = []
  const killAll = () => Promise.all(servers.map((server) => server.signal('SIGKILL')))
  let isLoaded = true
  onTestFinished(async () => {
    isLoaded = false
    await killAll()
    directory[Symbol.dispose]()
  })
  async function start(node: number) {
    const args = ['--peer-port', `${ports[node]}`, '--machine', `m${node}`, '--partitions', '16']
    if (node > 0) args.push('--join', `127.0.0.1:${ports[0]}`)
    servers[node] = await ServerProcess.start({ directory: `${directory.path}/${node}`, args })
  }
  async function ask<Body = Found>(node: number, path: string, body?: object, context = '') {
    const headers = { 'content-type': 'application/json', 'caskade-context': context }
    const url = `http://127.0.0.1:${servers[node]!.httpPort}/api/v1/${path}`
    const response = await fetch(url, {
      signal: AbortSignal.timeout(20_000),
      ...(body && { method: 'PUT', headers, body: JSON.stringify(body) }),
    })
    return { status: response.status, body: (await response.json()) as Body }
  }

  await start(0)
  expect((await ask(0, 'buckets/set:', { kind: 'multi-master', rule: 'siblings' })).status).toBe(200)
  // Each write adds a number to the set that it has read.
  const acknowledged: number[] = []
  const lastAnswers: unknown[] = []
  let next = 0
  async function add(node: number) {
    const number = next++
    const path = `kv/set:${number % keyCount}`
    const { body } = await ask(node, path)
    const written = await ask(node, path, { value: [...numbersIn(body), number] }, body.context)
    lastAnswers[node] = written
    if (written.status === 200) acknowledged.push(number)
  }
  const writers = Array.from({ length: 9 }, async (_, i) => {
    while (isLoaded)
      await Promise.all([
        add(i % 3).catch((error) => (lastAnswers[i % 3] = error)),
        new Promise((resolve) => setTimeout(resolve, 50)),
      ])
  })
  const moreWrites = () => expect.poll(() => acknowledged.length, patiently).toBeGreaterThan(acknowledged.length + 40)
  onTestFailed(() =>
    console.log(lastAnswers, ...servers.map(({ exit, output }) => `exit ${exit}: ${output.slice(-2000)}`)),
  )

  await Promise.all([start(1), start(2)])
  for (let key = 0; key < keyCount; key++)
    await expect
      .poll(async () => (await ask<{ copies: [] }>(1, `explain/set:${key}`)).body.copies, patiently)
      .toHaveLength(3)
  // While partitions still move, writes need their first owner.
  for (const node of [1, 2])
    await expect.poll(async () => (await ask(node, 'cluster')).body, patiently).toMatchObject({ spareNodes: 1 })
  await servers[0]!.signal('SIGKILL')
  await moreWrites()
  await killAll()
  // One of the two has missed writes.
  await Promise.all([start(0), start(1)])
  await moreWrites()
  isLoaded = false
  await Promise.all(writers)

  for (let key = 0; key < keyCount; key++) {
    const found = numbersIn((await ask(0, `kv/set:${key}`)).body)
    expect(acknowledged.filter((number) => number % keyCount === key && !found.has(number))).toEqual([])
  }
})
